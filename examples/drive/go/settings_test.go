package settings

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
)

// order runs a script line, and ends the test if the line is invalid or fails.
func order(t *testing.T, line string) {
	t.Helper()
	response, err := http.Post(os.Getenv("SPLITBRAIN_URL"), "text/plain", strings.NewReader(line))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", line, body)
	}
}

func TestReadsAreFreshDuringAPartition(t *testing.T) {
	client := Client{"s1", "s2", "s3"}
	if err := client.Put("color", "blue"); err != nil {
		t.Fatal(err)
	}
	order(t, "partition s1 | s2 s3")
	t.Cleanup(func() { order(t, "heal") })
	if err := client.Put("color", "red"); err != nil {
		t.Fatal(err)
	}
	if color, err := client.Get("color"); err != nil || color != "red" {
		t.Fatalf("got %q, %v; want red", color, err)
	}
}
