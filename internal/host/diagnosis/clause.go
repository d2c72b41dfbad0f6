package diagnosis

// clause is one statement about a site. The views of a running crawl show all of it, and the summary
// of a finished one only its claim.
type clause struct {
	claim string
	// aside names other causes, or what a running gateway does or can show. It begins with its own
	// punctuation.
	aside string
}

// claims returns a clause without an aside for each text.
func claims(texts ...string) (clauses []clause) {
	for _, text := range texts {
		clauses = append(clauses, clause{claim: text})
	}
	return clauses
}

// inFull joins the clauses with their asides.
func inFull(clauses ...clause) string {
	var texts []string
	for _, c := range clauses {
		texts = append(texts, c.claim+c.aside)
	}
	return join(texts...)
}

// firstClaim skips the clauses that do not apply, and returns "" if none does.
func firstClaim(clauses []clause) string {
	for _, c := range clauses {
		if c.claim != "" {
			return c.claim
		}
	}
	return ""
}
