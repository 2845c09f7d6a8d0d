package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

const checkTimeout = 60 * time.Second

// Check compares the members with each other, and the calls and what was watched with the members' history. It changes calls whose outcome was
// not known to what the history says of them. Returns a summary, or what is wrong.
func Check(ctx context.Context, settings Settings, calls []*Call, load *Load, picture string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if load.Churn != nil {
		if err := load.Churn.Finish(ctx); err != nil {
			return "", err
		}
	}
	events, err := membersHistory(ctx, settings, load.Histories)
	if err != nil {
		return "", err
	}
	if err := checkWatchers(ctx, load.Watchers, settings.Members[0], events); err != nil {
		return "", err
	}
	summary := summarize(calls)
	executed, err := checkWrites(calls, events)
	if err != nil {
		return "", err
	}
	if err := checkReads(calls, events); err != nil {
		return "", err
	}
	if err := checkOrder(calls); err != nil {
		return "", err
	}
	if err := checkRealTime(calls, executed); err != nil {
		return "", err
	}
	if err := checkLinearizable(calls, executed, picture); err != nil {
		return "", err
	}
	return summary, nil
}

// The history of all writes, which has to be the same on all members, as their hashes have to be.
func membersHistory(ctx context.Context, settings Settings, watchers map[string]*Watcher) ([]Event, error) {
	all, err := Dial(settings.Members...)
	if err != nil {
		return nil, err
	}
	defer all.Close()
	var last int64
	for last == 0 {
		end, err := all.Put(ctx, "end", "")
		if err == nil {
			last = end.Header.Revision
		} else if ctx.Err() != nil {
			return nil, fmt.Errorf("no write is accepted after all has healed: %v", err)
		}
	}
	var first []Event
	var hash uint32
	for i, member := range settings.Members {
		client, err := Dial(member)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		watcher := watchers[member]
		if watcher == nil {
			if watcher, err = StartWatcher(ctx, member, ""); err != nil {
				return nil, err
			}
		}
		events, err := watcher.Until(ctx, last)
		if err != nil {
			return nil, err
		}
		hashed, err := client.HashKV(ctx, member, last)
		if err != nil {
			return nil, fmt.Errorf("hash of %s: %v", member, err)
		}
		if i == 0 {
			first, hash = events, hashed.Hash
			continue
		}
		if err := Compare(first, events, settings.Members[0], member); err != nil {
			return nil, err
		}
		if hashed.Hash != hash {
			return nil, fmt.Errorf("the hashes of %s and %s differ at revision %d: %d and %d", settings.Members[0], member,
				last, hash, hashed.Hash)
		}
	}
	return first, nil
}

// Those who watched all the time, whatever broke, were told the whole history of these keys, once.
func checkWatchers(ctx context.Context, watchers []*Watcher, member string, events []Event) error {
	var shared []Event
	for _, event := range events {
		if strings.HasPrefix(event.Key, prefix) {
			shared = append(shared, event)
		}
	}
	if len(shared) == 0 {
		return errors.New("nothing was written")
	}
	for _, watcher := range watchers {
		told, err := watcher.Until(ctx, shared[len(shared)-1].Rev)
		if err != nil {
			return err
		}
		if err := Compare(shared, told, member, watcher.Address); err != nil {
			return err
		}
	}
	return nil
}

// Every acknowledged write is in the history, once, at the revision that was told; nothing else is there but writes whose
// outcome was not known. Returns the revision at which each call wrote.
func checkWrites(calls []*Call, events []Event) (map[*Call]int64, error) {
	byValue := map[string]*Call{}
	for _, call := range calls {
		if !call.Kind.Reads() {
			byValue[call.Value] = call
		}
	}
	executed := map[*Call]int64{}
	for i, event := range events {
		if want := events[0].Rev + int64(i); event.Rev != want {
			return nil, fmt.Errorf("the history has revision %d in place of %d", event.Rev, want)
		}
		if event.Key == "end" || strings.HasPrefix(event.Key, leasePrefix) {
			continue
		}
		call := byValue[event.Value]
		switch {
		case call == nil || call.Key != event.Key:
			return nil, fmt.Errorf("revision %d has %s=%s, which nobody wrote", event.Rev, event.Key, event.Value)
		case executed[call] != 0:
			return nil, fmt.Errorf("%s=%s was written twice, at %d and %d, by a call from %v to %v that was told revision %d, error %v",
				event.Key, event.Value, executed[call], event.Rev, call.Begin, call.End, call.Rev, call.Err)
		case call.Err == nil && !call.Writes():
			return nil, fmt.Errorf("%s=%s was written at %d by a transaction that was said to have failed", event.Key,
				event.Value, event.Rev)
		}
		executed[call] = event.Rev
	}
	for _, call := range calls {
		if call.Writes() && executed[call] != call.Rev {
			return nil, fmt.Errorf("%s=%s was acknowledged with revision %d and is at %d (0: lost)", call.Key, call.Value,
				call.Rev, executed[call])
		}
	}
	return executed, nil
}

// What was read with a revision is what the history has at that revision.
func checkReads(calls []*Call, events []Event) error {
	byKey := map[string][]Event{}
	for _, event := range events {
		byKey[event.Key] = append(byKey[event.Key], event)
	}
	for _, call := range calls {
		if call.Err != nil || call.Writes() {
			continue
		}
		past := byKey[call.Key]
		past = past[:sort.Search(len(past), func(i int) bool { return past[i].Rev > call.Rev })]
		want := Event{Key: call.Key}
		if len(past) > 0 {
			want = past[len(past)-1]
		}
		if call.Found != want.Value || call.Mod != want.Rev {
			return fmt.Errorf("a read of %s at revision %d gave %q of %d; it was %q of %d", call.Key, call.Rev, call.Found,
				call.Mod, want.Value, want.Rev)
		}
	}
	return nil
}

// Serializable reads may be old; but no answer is older than one before it by the same connection.
func checkOrder(calls []*Call) error {
	before := map[int]*Call{} // by client; the calls are in the order of their ends
	for _, call := range calls {
		if call.Err != nil || call.Road == 0 {
			continue
		}
		if last := before[call.Client]; last != nil && last.Road == call.Road && call.Rev < last.Rev {
			return fmt.Errorf("client %d saw revision %d at %v and, by the same connection, %d at %v", call.Client, last.Rev,
				last.End, call.Rev, call.End)
		}
		before[call.Client] = call
	}
	return nil
}

// What began after another call had ended has seen a revision that is not older, over all keys. (This is stricter than
// what is checked per key, and quick.)
func checkRealTime(calls []*Call, executed map[*Call]int64) error {
	var known, beginning []*Call
	for _, call := range calls {
		if call.Kind == Stale {
			continue
		}
		beginning = append(beginning, call)
		if call.Err == nil {
			known = append(known, call)
		}
	}
	sort.Slice(known, func(i, j int) bool { return known[i].End < known[j].End })
	sort.Slice(beginning, func(i, j int) bool { return beginning[i].Begin < beginning[j].Begin })
	var newest *Call
	for _, call := range beginning {
		for len(known) > 0 && known[0].End < call.Begin {
			if newest == nil || known[0].Rev > newest.Rev {
				newest = known[0]
			}
			known = known[1:]
		}
		revision := call.Rev
		if call.Err != nil {
			revision = executed[call]
		}
		if newest == nil || revision == 0 {
			continue
		}
		if revision < newest.Rev || revision == newest.Rev && (call.Writes() || call.Err != nil) {
			return fmt.Errorf("a call of client %d began at %v and saw revision %d (write: %v) although one of client %d that ended at %v had seen %d",
				call.Client, call.Begin, revision, executed[call] != 0, newest.Client, newest.End, newest.Rev)
		}
	}
	return nil
}

// By porcupine, which knows nothing of revisions.
func checkLinearizable(calls []*Call, executed map[*Call]int64, picture string) error {
	// A write whose outcome was not known and that the history has, had happened when anybody saw its revision or a later
	// one. One that the history does not have may be left out: nobody has seen it.
	var known []*Call
	for _, call := range calls {
		if call.Err == nil {
			known = append(known, call)
		}
	}
	sort.Slice(known, func(i, j int) bool { return known[i].Rev < known[j].Rev })
	soonest := make([]time.Duration, len(known)+1) // the first end of those from here on
	soonest[len(known)] = math.MaxInt64
	for i := len(known) - 1; i >= 0; i-- {
		soonest[i] = min(known[i].End, soonest[i+1])
	}
	var operations []porcupine.Operation
	others := 0
	for _, call := range calls {
		if call.Kind == Stale {
			continue
		}
		operation := porcupine.Operation{ClientId: call.Client, Input: call, Call: int64(call.Begin), Output: call, Return: int64(call.End)}
		if call.Err != nil {
			revision := executed[call]
			if revision == 0 {
				continue
			}
			// It may overlap with later calls of its client, as if it were another one's.
			others++
			operation.ClientId = 1000 + others
			operation.Return = int64(soonest[sort.Search(len(known), func(i int) bool { return known[i].Rev >= revision })])
			resolved := *call
			resolved.Err, resolved.Swapped = nil, true
			operation.Input, operation.Output = &resolved, &resolved
		}
		operations = append(operations, operation)
	}
	result, info := porcupine.CheckOperationsVerbose(register, operations, checkTimeout)
	if result == porcupine.Ok {
		return nil
	}
	if picture != "" {
		if file, err := os.Create(picture); err == nil {
			_ = porcupine.Visualize(register, info, file)
			_ = file.Close()
		}
	}
	return fmt.Errorf("porcupine says %v of %d calls (drawn in %q)", result, len(operations), picture)
}

// One key: its value, "" when it is not there.
var register = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, operation := range history {
			key := operation.Input.(*Call).Key
			byKey[key] = append(byKey[key], operation)
		}
		var parts [][]porcupine.Operation
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		call := output.(*Call)
		switch {
		case call.Kind == Put:
			return true, call.Value
		case call.Kind == Swap && call.Swapped:
			return state == call.Expect, call.Value
		case call.Kind == Swap:
			return state == call.Found && state != call.Expect, state
		}
		return state == call.Found, state
	},
	DescribeOperation: func(input, output any) string {
		call := output.(*Call)
		switch call.Kind {
		case Put:
			return fmt.Sprintf("put %s", call.Value)
		case Swap:
			return fmt.Sprintf("swap %q for %q: %v %q", call.Expect, call.Value, call.Swapped, call.Found)
		}
		return fmt.Sprintf("get: %q", call.Found)
	},
}

// How many calls, how many failed and why, and the longest time without a write.
func summarize(calls []*Call) string {
	failures := map[string]int{}
	var writes []time.Duration
	for _, call := range calls {
		if call.Err != nil {
			text := call.Err.Error()
			if at := strings.Index(text, "dial tcp"); at >= 0 {
				text = "dial" + text[strings.LastIndex(text, ":"):]
			}
			failures[text]++
		} else if call.Writes() {
			writes = append(writes, call.End)
		}
	}
	sort.Slice(writes, func(i, j int) bool { return writes[i] < writes[j] })
	var gap time.Duration
	for i := 1; i < len(writes); i++ {
		gap = max(gap, writes[i]-writes[i-1])
	}
	var reasons []string
	for text, count := range failures {
		reasons = append(reasons, fmt.Sprintf("%d x %s", count, text))
	}
	sort.Strings(reasons)
	return fmt.Sprintf("%d calls, %d acknowledged writes, %d ms the longest without one; %s", len(calls), len(writes),
		gap.Milliseconds(), strings.Join(reasons, "; "))
}
