package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"multiraft"
)

func (r *request) keys() (keys []string) {
	for _, key := range r.Keys {
		keys = append(keys, string(key))
	}
	return keys
}

func encodeAll(items []*multiraft.Item, err error) ([]object, error) {
	encoded := make([]object, len(items))
	for i, item := range items {
		if item != nil {
			encoded[i] = encode(*item)
		}
	}
	return encoded, err
}

func encodeResults(results []multiraft.OpResult) []any {
	encoded := make([]any, len(results))
	for i, result := range results {
		switch {
		case result.Kind == "put":
			encoded[i] = fmt.Sprint(result.ETag)
		case result.Kind == "delete":
			encoded[i] = result.Deleted
		case result.Kind == "add":
			encoded[i] = fmt.Sprint(result.Sum)
		case result.Kind == "append":
			encoded[i] = []byte(result.Key)
		case result.Item != nil:
			encoded[i] = encode(*result.Item)
		}
	}
	return encoded
}

func operations(steps []request) (ops []multiraft.Op) {
	for _, step := range steps {
		switch key := string(step.Key); step.Op {
		case "get":
			ops = append(ops, multiraft.OpGet(key))
		case "put":
			ops = append(ops, multiraft.OpPut(key, step.Value, step.writeOptions()...))
		case "delete":
			ops = append(ops, multiraft.OpDelete(key))
		case "add":
			add := multiraft.OpAdd(key, step.By, step.writeOptions()...)
			if step.Sum != nil && !*step.Sum {
				add = add.WithoutSum()
			}
			ops = append(ops, add)
		case "max":
			ops = append(ops, multiraft.OpMax(key, step.Number))
		case "append":
			ops = append(ops, multiraft.OpAppend(string(step.Prefix), step.Value, step.writeOptions()...))
		}
	}
	return ops
}

func (r *request) comparison() multiraft.Compare {
	switch key := string(r.Key); {
	case r.Count != nil:
		return multiraft.CompareCount(r.span(), *r.Count)
	case r.ETag != nil:
		return multiraft.CompareETag(key, *r.ETag)
	case r.Value != nil:
		return multiraft.CompareValue(key, r.Value)
	case r.Exists:
		return multiraft.CompareExists(key)
	default:
		return multiraft.CompareAbsent(key)
	}
}

func (r *request) txn(ctx context.Context) (any, error) {
	txn := multiraft.TxnRequest{Then: operations(r.Then), Else: operations(r.Otherwise)}
	for _, compare := range r.Compare {
		txn.Compare = append(txn.Compare, compare.comparison())
	}
	result, err := r.db().Txn(ctx, txn)
	return object{"succeeded": result.Succeeded, "results": encodeResults(result.Results)}, err
}

func (r *request) retry(ctx context.Context) (any, error) {
	var options []multiraft.RetryOption
	if r.SameUser {
		options = append(options, multiraft.SameUser())
	}
	result, err := r.db().Retry(ctx, r.Text, options...)
	switch results := encodeResults(result.Results); {
	case strings.Contains(r.Text, "retry1.txn."):
		return object{"succeeded": result.Succeeded, "results": results}, err
	case strings.Contains(r.Text, "retry1.batch."):
		return results, err
	case len(results) > 0:
		return results[0], err
	}
	return nil, err
}

func (r *request) transact(ctx context.Context) (any, error) {
	var runs int
	var reads []any
	err := r.keyspace().Transact(ctx, func(txn *multiraft.Txn) error {
		runs, reads = runs+1, []any{}
		for _, step := range r.Steps {
			if !step.isDue(runs) {
				continue
			}
			read, err := step.take(txn)
			if err == nil {
				err = step.disturb(ctx, r.db())
			}
			if err != nil && !step.Catch {
				return err
			}
			if read != nil {
				reads = append(reads, read)
			}
		}
		return nil
	})
	return object{"runs": runs, "reads": reads}, err
}

func (r *request) isDue(run int) bool {
	for _, each := range r.Runs {
		if each == run {
			return true
		}
	}
	return r.Runs == nil && (run == 1 || (r.Op != "interfere" && r.Op != "abort"))
}

func (r *request) writeJournal(_ context.Context, text string) error {
	journal, err := os.OpenFile(r.Journal, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer journal.Close()
	if _, err = fmt.Fprintln(journal, text); err == nil && r.Crash {
		err = errAborted
	}
	return err
}

func (r *request) take(txn *multiraft.Txn) (read any, err error) {
	switch key := string(r.Key); r.Op {
	case "get":
		item, err := txn.Get(key)
		if item == nil {
			item = &multiraft.Item{}
		}
		return item.Value, err
	case "get_many":
		return encodeAll(txn.GetMany(r.keys()...))
	case "scan":
		return r.collect(txn.Scan(r.scanOptions()))
	case "put":
		err = txn.Put(key, r.Value, r.writeOptions()...)
	case "delete":
		err = txn.Delete(key)
	case "add":
		err = txn.Add(key, r.By, r.writeOptions()...)
	case "max":
		err = txn.Max(key, r.Number)
	case "append":
		err = txn.Append(string(r.Prefix), r.Value, r.writeOptions()...)
	case "require":
		err = txn.Require(load[multiraft.Lock](&locks, r.Name))
	}
	return nil, err
}

func (r *request) disturb(ctx context.Context, db *multiraft.Keyspace) (err error) {
	switch {
	case r.Op == "interfere" && r.Value == nil:
		_, err = db.Delete(ctx, string(r.Key))
	case r.Op == "interfere":
		_, err = db.Put(ctx, string(r.Key), r.Value)
	case r.Op == "abort":
		err = errAborted
	}
	return err
}

func (r *request) book(ctx context.Context) (hasRoom bool, err error) {
	err = r.keyspace().Transact(ctx, func(txn *multiraft.Txn) error {
		taken, err := r.collect(txn.Scan(multiraft.ScanOptions{Prefix: string(r.Prefix)}))
		if hasRoom = len(taken) < r.Limit; hasRoom {
			txn.Put(string(r.Key), nil)
		}
		return err
	})
	return hasRoom, err
}

func (r *request) transfer(txn *multiraft.Txn) error {
	for key, change := range map[string]int{string(r.From): -r.Amount, string(r.To): r.Amount} {
		item, err := txn.Get(key)
		if err != nil {
			return err
		}
		balance, err := strconv.Atoi(item.Text())
		if err != nil {
			return err
		}
		txn.Put(key, []byte(strconv.Itoa(balance+change)))
	}
	return nil
}
