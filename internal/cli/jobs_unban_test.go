//go:build unix

package cli

import (
	"strings"
	"testing"
)

func TestUnban_DropsWhatIdleJobsRememberOfItsTarget(t *testing.T) {
	j := newJobs(t)
	j.rememberRate()

	j.command("unban", "--target", "other.test")
	if out, code := j.command("unban", "--target", "shop.test"); code != 0 || out != "The job shop has forgotten shop.test.\n" {
		t.Errorf("epx unban exits with %d: %s", code, out)
	}
	if got := j.crawl(1); strings.Contains(got.notes, "had remembered") {
		t.Errorf("the next run says\n%s", got.notes)
	}

	run, end := j.start("echo started; cat")
	defer run.Wait()
	defer end()
	if out, _ := j.command("unban", "--target", "shop.test"); !strings.Contains(out, "The job shop is running, so it needs --run") {
		t.Errorf("epx unban prints\n%s", out)
	}
}
