// Command workload is the Go workload of bench/clients/run. The argument is the setup, as JSON.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"math/rand"
	"os"
	"strings"
	"time"

	"multiraft"
)

const connectionsMax = 64

type setup struct {
	Endpoints   []string
	Keys        int
	Credentials map[string]string
	Postgres    string
}

type call func(key string) (any, error)

type result struct {
	Count   int     `json:"count"`
	Errors  int     `json:"errors"`
	Slowest float64 `json:"slowest_s"`
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func addSQLCalls(calls map[string]call, connectionString, value string) {
	pool := must(sql.Open("postgres", connectionString))
	pool.SetMaxIdleConns(connectionsMax)
	get := must(pool.Prepare("SELECT value FROM records WHERE key = $1"))
	put := must(pool.Prepare("UPDATE records SET value = $2 WHERE key = $1"))
	calls["sql get"] = func(key string) (any, error) {
		var found []byte
		err := get.QueryRow(key).Scan(&found)
		return found, err
	}
	calls["sql put"] = func(key string) (any, error) { return put.Exec(key, value) }
}

func repeat(c call, keys []string, seconds float64) (r result) {
	for start := time.Now(); time.Since(start).Seconds() < seconds; r.Count++ {
		began := time.Now()
		if _, err := c(keys[rand.Intn(len(keys))]); err != nil {
			log.Print(err)
			r.Errors++
		}
		r.Slowest = math.Max(r.Slowest, time.Since(began).Seconds())
	}
	return r
}

func main() {
	var given setup
	if err := json.Unmarshal([]byte(os.Args[1]), &given); err != nil {
		log.Fatal(err)
	}
	keys := make([]string, given.Keys)
	for i := range keys {
		keys[i] = fmt.Sprintf("key-%05d", i)
	}
	var options []multiraft.Option
	if ca, ok := given.Credentials["ca"]; ok {
		options = append(options, multiraft.WithCA(ca), multiraft.WithTokenFile(given.Credentials["token_file"]))
	}
	db := must(multiraft.New(given.Endpoints, options...))
	defer db.Close()
	ctx, value := context.Background(), []byte(strings.Repeat("v", 128))
	calls := map[string]call{
		"get": func(key string) (any, error) { return db.Get(ctx, key) },
		"put": func(key string) (any, error) { return db.Put(ctx, key, value) },
	}
	if given.Postgres != "" {
		addSQLCalls(calls, given.Postgres, string(value))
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
			go func() { results <- repeat(calls[job.Op], keys, job.Seconds) }()
		}
		for i := 0; i < job.Tasks; i++ {
			r := <-results
			total = result{total.Count + r.Count, total.Errors + r.Errors, math.Max(total.Slowest, r.Slowest)}
		}
		json.NewEncoder(os.Stdout).Encode(total)
	}
}
