// Package logs reads and follows the logs of the programs, from the files of epx up or from the
// Pods of a cluster.
package logs

import "bytes"

// maxLineBytes is where a line is cut.
const maxLineBytes = 256 << 10

// Options say how much is read, and where it goes. Calls of the functions never overlap.
type Options struct {
	// Tail is how many of the existing lines of each log are read. If it is negative, all are.
	Tail int
	// Follow keeps reading until the context ends, which is then no error.
	Follow bool
	// Line gets each line without its end, and the name of its program or Pod. An error ends the
	// reading.
	Line func(source, text string) error
	// Trouble gets the errors after which following goes on.
	Trouble func(error)
}

// splitter passes on the complete lines of what is written to it.
type splitter struct {
	line    func(string) error
	partial []byte
}

// Write implements io.Writer.
func (s *splitter) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		text, complete := bytes.CutSuffix(piece, []byte("\n"))
		s.partial = append(s.partial, text[:min(len(text), maxLineBytes-len(s.partial))]...)
		if !complete {
			break
		}
		if err := s.pass(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// flush passes on a last line that has no end.
func (s *splitter) flush() error {
	if len(s.partial) == 0 {
		return nil
	}
	return s.pass()
}

func (s *splitter) pass() error {
	text := string(s.partial)
	s.partial = s.partial[:0]
	return s.line(text)
}
