// Package settings is the client under test. It keeps settings in etcd, through etcd's JSON API.
package settings

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"time"
)

const rounds = 3

var httpClient = http.Client{Timeout: 2 * time.Second}

// Client lists members of etcd, and tries them in turn.
type Client []string

// Put sets a key.
func (c Client) Put(key, value string) error {
	return c.call("put", map[string]any{"key": []byte(key), "value": []byte(value)}, &struct{}{})
}

// Get returns the latest value of a key, or "" if it has none.
func (c Client) Get(key string) (string, error) {
	request := map[string]any{"key": []byte(key), "serializable": os.Getenv("BUG") == "stale-reads"}
	var result struct{ Kvs []struct{ Value []byte } }
	if err := c.call("range", request, &result); err != nil || len(result.Kvs) == 0 {
		return "", err
	}
	return string(result.Kvs[0].Value), nil
}

func (c Client) call(method string, request, result any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	for attempt := 0; attempt < rounds*len(c); attempt++ {
		if err = post("http://"+c[attempt%len(c)]+":2379/v3/kv/"+method, body, result); err == nil {
			break
		}
	}
	return err
}

func post(url string, body []byte, result any) error {
	response, err := httpClient.Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(result)
}
