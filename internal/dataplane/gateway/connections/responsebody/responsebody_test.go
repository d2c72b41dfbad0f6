package responsebody

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// blockwise is a body of so many blocks, which it flushes one by one.
type blockwise struct {
	message.Buffer
	blocks int
}

func (b *blockwise) Stream(sink message.Sink) error {
	content := make([]byte, blockSize)
	for range b.blocks {
		sink.Append(content)
		if err := sink.Flush(); err != nil {
			return err
		}
	}
	sink.End(nil)
	return sink.Flush()
}

func TestHold_PassesBodiesOnWholeWhileTheMemoryIsUsedUp(t *testing.T) {
	s := NewStore(&fair.Quota{Limit: 10 * blockSize, Shared: func() bool { return false }},
		clock.RealClock{}, logr.Discard())
	hold := func() (_ *Held, blocks int64) {
		h := s.Hold(Source{
			Response: &message.Response{Body: &blockwise{blocks: 8}},
			Client:   message.NoClient{}, Interrupt: func() {},
		})
		<-h.Over()
		return h, h.Transfer().Size / blockSize
	}
	first, inFirst := hold()
	second, inSecond := hold()
	var got message.Buffer
	if err := second.Stream(&got); err != nil || len(got.Content) != 8*blockSize {
		t.Errorf("got %d bytes and the error %v", len(got.Content), err)
	}

	first.Close()
	second.Close()
	third, inThird := hold()
	third.Close()
	if inFirst != 8 || inSecond != 3 || inThird != 8 {
		t.Errorf("%d, %d and %d blocks were read ahead, want 8, 3 and 8", inFirst, inSecond, inThird)
	}
}

func TestHoldTime_IsShorterForAWhileAfterAClientHasLeft(t *testing.T) {
	now := clocktesting.NewFakeClock(time.Now())
	s := NewStore(nil, now, logr.Discard())
	s.Timeouts.ClientLeft("hasty", 5*time.Second)
	s.Timeouts.ClientLeft("patient", 30*time.Second)
	got := fmt.Sprint(s.Timeouts.HoldTime("hasty"), s.Timeouts.HoldTime("patient"))
	now.Step(timeoutMemory)
	if got += " " + s.Timeouts.HoldTime("hasty").String(); got != "3s 8s 8s" {
		t.Errorf("the times are %s", got)
	}
}

func TestStrongValidator_TrustsOnlyAnOldDate(t *testing.T) {
	for modified, want := range map[string]bool{
		"Tue, 01 Jan 2030 11:00:00 GMT": true, "Tue, 01 Jan 2030 11:59:59 GMT": false, "yesterday": false,
	} {
		head := &message.Head{Fields: []message.Field{
			{Name: "Date", Value: "Tue, 01 Jan 2030 12:00:00 GMT"},
			{Name: "Last-Modified", Value: modified},
		}}
		if got := strongValidator(head) != ""; got != want {
			t.Errorf("%s: got %t", modified, got)
		}
	}
}

func FuzzContentRange(f *testing.F) {
	for _, seed := range []string{
		"bytes 0-9/10", "bytes 5-4/10", "bytes 0-10/10", "bytes */10",
		"bytes 0-9/*", "bytes -1-9/10", "bytes 0-9223372036854775807/1",
	} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		part, valid := parseContentRange(text)
		if valid && (part.Start < 0 || part.End <= part.Start || part.End > part.size) {
			t.Errorf("%q gives %+v", text, part)
		}
	})
}
