// Command workload is the Go workload of bench/clients/run. The arguments are the endpoints.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math"
	"net/http"
	"os"
	"time"

	"multiraft"
)

type result struct {
	Count   int     `json:"count"`
	Errors  int     `json:"errors"`
	Slowest float64 `json:"slowest_s"`
}

var bareClient = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

func bare(method string, body []byte) (any, error) {
	request, err := http.NewRequest(method, "http://"+os.Args[1]+"/v1/kv/key", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := bareClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}

func repeat(call func() (any, error), seconds float64) (r result) {
	for start := time.Now(); time.Since(start).Seconds() < seconds; r.Count++ {
		began := time.Now()
		if _, err := call(); err != nil {
			log.Print(err)
			r.Errors++
		}
		r.Slowest = math.Max(r.Slowest, time.Since(began).Seconds())
	}
	return r
}

func main() {
	ctx, value := context.Background(), bytes.Repeat([]byte("v"), 128)
	db, err := multiraft.New(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	calls := map[string]func() (any, error){
		"get":      func() (any, error) { return db.Get(ctx, "key") },
		"put":      func() (any, error) { return db.Put(ctx, "key", value) },
		"bare get": func() (any, error) { return bare(http.MethodGet, nil) },
		"bare put": func() (any, error) { return bare(http.MethodPut, value) },
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var job struct {
			Op           string
			Seconds      float64
			Tasks, Limit int
		}
		if err := input.Decode(&job); err != nil {
			log.Fatal(err)
		}
		var total result
		if job.Op == "scan" {
			for s := db.Scan(ctx, multiraft.ScanOptions{Prefix: "scan/", Limit: job.Limit}); s.Next(); {
				total.Count++
			}
		}
		results := make(chan result)
		for i := 0; i < job.Tasks; i++ {
			go func() { results <- repeat(calls[job.Op], job.Seconds) }()
		}
		for i := 0; i < job.Tasks; i++ {
			r := <-results
			total = result{total.Count + r.Count, total.Errors + r.Errors, math.Max(total.Slowest, r.Slowest)}
		}
		json.NewEncoder(os.Stdout).Encode(total)
	}
}
