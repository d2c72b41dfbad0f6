// Package eventlimit limits the rate of Kubernetes Events, so that neither one flapping object nor
// a fleet that fails at once floods the API server.
//
// client-go's recorder folds Events that differ only in their note into a series, which takes two
// requests. But it has no overall limit, and sends one request for each object and reason at the
// same instant. Here an Event needs a token from each of three buckets, and takes either all three
// tokens or none:
//
//   - The bucket for its object and reason. A flapping object is reported now and then, and one
//     reason cannot crowd out another.
//   - The bucket for its reason, shared by all objects of a kind. A thousand Proxies that are
//     NotReady leave room for an Event about the provider that is the cause.
//   - The global bucket, of which a part is reserved for Warnings.
//
// An Event that gets no tokens is dropped and counted. Its information is not lost, because every
// caller also writes a log line.
package eventlimit
