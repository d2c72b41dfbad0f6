package logs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"
)

// fileInterval is the pause between two checks for new lines.
const fileInterval = 200 * time.Millisecond

// File is the log of one program. Its older lines are in Path with the suffix ".1".
type File struct{ Program, Path string }

// ReadFiles reads the files in turn. A missing file counts as empty. Following goes on when a file
// is rotated, emptied or created.
func ReadFiles(ctx context.Context, files []File, o Options) error {
	readers := make([]*fileReader, len(files))
	for i, f := range files {
		readers[i] = &fileReader{path: f.Path}
		defer readers[i].close()
		if err := readers[i].begin(o, func(text string) error { return o.Line(f.Program, text) }); err != nil {
			return err
		}
	}

	for o.Follow {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(fileInterval):
		}

		for _, r := range readers {
			if err := r.poll(); err != nil {
				return err
			}
		}
	}
	return nil
}

// fileReader keeps its file open, so that it gets the last lines before a rotation. A line can
// continue in the next file.
type fileReader struct {
	path string
	// file is nil until there is one.
	file  *os.File
	lines splitter
}

// begin passes the tail of the existing lines to line, which also gets those of later polls.
func (r *fileReader) begin(o Options, line func(string) error) error {
	var tail []string
	r.lines.line = line
	if o.Tail >= 0 {
		r.lines.line = func(text string) error {
			tail = append(tail, text)
			tail = tail[max(0, len(tail)-o.Tail):]
			return nil
		}
	}

	for _, path := range []string{r.path + ".1", r.path} {
		if err := r.moveTo(path); err != nil {
			return err
		}
	}

	if !o.Follow {
		if err := r.lines.flush(); err != nil {
			return err
		}
	}

	r.lines.line = line
	for _, text := range tail {
		if err := line(text); err != nil {
			return err
		}
	}
	return nil
}

func (r *fileReader) poll() error { return r.moveTo(r.path) }

// moveTo reads the rest of the open file, and then the file at path if that is another one.
func (r *fileReader) moveTo(path string) error {
	next, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r.drain()
	} else if err != nil {
		return err
	}

	if err := r.drain(); err != nil || r.hasOpen(next) {
		return errors.Join(err, next.Close())
	}

	r.close()
	r.file = next
	return r.drain()
}

func (r *fileReader) hasOpen(f *os.File) bool {
	if r.file == nil {
		return false
	}
	mine, err1 := r.file.Stat()
	other, err2 := f.Stat()
	return err1 == nil && err2 == nil && os.SameFile(mine, other)
}

// drain reads to the end of the open file. It starts again if the file has shrunk.
func (r *fileReader) drain() error {
	if r.file == nil {
		return nil
	}

	offset, err := r.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}

	if info, err := r.file.Stat(); err == nil && info.Size() < offset {
		if _, err := r.file.Seek(0, io.SeekStart); err != nil {
			return err
		}
	}
	_, err = io.Copy(&r.lines, r.file)
	return err
}

func (r *fileReader) close() {
	if r.file != nil {
		_ = r.file.Close()
	}
}
