// Package walk tests the guides by running their commands in a shell, in order and exactly as
// written, and comparing the output. The guides run only with WALK=1 (make test-docs), because a
// page may start a control plane and an operator, and needs the same programs as its reader.
//
// A code block is used if one of these HTML comments is on the line before it:
//
//	<!-- walk -->                        runs the commands in the page's shell
//	<!-- walk: stays until "words" -->   runs in a separate terminal, waits for the words, and is interrupted when the page ends
//	<!-- walk: file NAME -->             saves the block, in any language, in the shell's directory
//
// In a console block, lines that begin with "$ " are commands, and the other lines are the expected
// output. "…" matches any text within a line, or any number of lines if it is alone on its line.
// Repeated spaces count as one. An sh block is a single command, and a text block can give its
// expected output. If that has no line that begins with "epx: ", the notes and the summary of epx run
// are not compared.
//
// In a console block, a line such as 127.0.81.A matches an address of that network. Within the
// block, the same letter means the same address, and different letters mean different addresses.
//
// Where a guide links to a section of docs/getting-started/demo.md, the commands of that section
// run too.
//
// The installation methods in docs/getting-started/install.md need a node or, on a host, the
// default ports and a default route. They are therefore tested by make e2e-kubernetes, which runs
// all their blocks in its temporary cluster and network.
package walk
