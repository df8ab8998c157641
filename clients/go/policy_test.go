package multiraft

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"testing"
	"time"
)

// facts are the inputs or the outputs of a decision, with the types of encoding/json.
type facts map[string]any

func (f facts) flag(name string) bool   { return f[name].(bool) }
func (f facts) text(name string) string { return f[name].(string) }
func (f facts) count(name string) int   { return int(f[name].(float64)) }

func (f facts) time(name string) time.Duration {
	return time.Duration(f[name].(float64) * float64(time.Millisecond))
}

func (f facts) with(changes facts) facts {
	all := facts{}
	for _, each := range []facts{f, changes} {
		for name, value := range each {
			all[name] = value
		}
	}
	return all
}

func inMillis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func errorName(status int, code string) string {
	err := &Error{Kind: kindOf(status, code), Code: code}
	for name, kind := range map[string]error{"FeedInUse": ErrFeedInUse, "FeedTakenOver": ErrFeedTakenOver} {
		if errors.Is(err, kind) && errors.Is(err, ErrConditionFailed) {
			return name
		}
	}
	return map[error]string{ErrConditionFailed: "ConditionFailed", ErrUnavailable: "Unavailable",
		ErrUnauthenticated: "Unauthenticated", ErrForbidden: "Forbidden", ErrInvalidRequest: "InvalidRequest",
		ErrCompacted: "Compacted", ErrSnapshotExpired: "SnapshotExpired"}[err.Kind]
}

var deciders = map[string]func(facts) facts{
	"refusal": func(f facts) facts {
		r := onRefusal(rejection{status: f.count("status"), code: f.text("code"), outcome: f.text("outcome"),
			isWrite: f.flag("is_write"), hasNewCredentials: f.flag("has_new_credentials")})
		return facts{"action": string(r.action), "error": errorName(f.count("status"), f.text("code")),
			"is_in_doubt": r.isInDoubt, "needs_lane": r.needsLane, "needs_new_connection": r.needsNewConnection}
	},
	"failure": func(f facts) facts {
		isInDoubt, change := onFailure(failureCause(f.text("cause")), f.flag("is_write"), f.flag("was_sent"))
		return facts{"is_in_doubt": isInDoubt, "address": string(change)}
	},
	"send": func(f facts) facts {
		return facts{"may_send": maySend(sending{isWrite: f.flag("is_write"), isFirst: f.flag("is_first"),
			mayBeApplied: f.flag("may_be_applied"), hasTime: f.flag("has_time"), elapsed: f.time("elapsed_ms"),
			left: f.time("left_ms")})}
	},
	"node_timeout": func(f facts) facts { return facts{"timeout_ms": inMillis(nodeTimeout(f.time("left_ms")))} },
	"pause": func(f facts) facts {
		return facts{"pause_ms": inMillis(retryPause(f.count("failures"), f.text("retry_after"), f["chance"].(float64)))}
	},
	"hedge": func(f facts) facts {
		after, needsToken := hedgeAfter(silence{timeout: f.time("timeout_ms"), hedges: f.count("hedges"),
			usual: f.time("usual_ms"), heard: f.time("heard_ms"), wasSent: f.flag("was_sent"), isProxy: f.flag("is_proxy"),
			losesRequests: f.flag("loses_requests"), areAllDown: f.flag("are_all_down"), isLongWork: f.flag("is_long_work"),
			isRenewal: f.flag("is_renewal"), bodyBytes: f.count("body_bytes"),
			hasStalled: f.flag("has_stalled"), transit: f.time("transit_ms")})
		return facts{"after_ms": inMillis(after), "needs_token": needsToken}
	},
	"room": func(f facts) facts {
		return facts{"may_hedge": hasRoom(f.count("open"), f.flag("is_write"), f.flag("is_in_doubt"), f.flag("is_second_suspect"))}
	},
	"overtaking": func(f facts) facts {
		l := onOvertaking(f.time("took_ms"), f.time("silent_ms"), f.flag("is_same_address"), f.flag("is_reused"))
		return facts{"earns_tokens": l.earnsTokens, "loses_requests": l.losesRequests, "closes_idle": l.closesIdle}
	},
	"usual_time": func(f facts) facts {
		return facts{"usual_ms": inMillis(usualTime(f.time("usual_ms"), f.time("took_ms")))}
	},
	"tokens": func(f facts) facts {
		budget, now, count := &tokens{}, clock(), 0.0
		for i := 0; i < f.count("taken"); i++ {
			budget.take(now)
		}
		for i := 0; i < f.count("rewards"); i++ {
			budget.reward()
		}
		for budget.take(now + f.time("later_ms")) {
			count++
		}
		return facts{"tokens": count}
	},
	"slot": func(f facts) facts { return facts{"trade_after_ms": inMillis(slotTime(f.time("usual_ms")))} },
	"leaving": func(f facts) facts {
		next := onLeaving(leaving{isSilent: f.flag("is_silent"), waited: f.time("waited_ms"),
			lastPause: f.time("last_pause_ms"), isAvoided: f.flag("is_avoided"), used: f.time("used_ms")})
		return facts{"has_stalled": next.hasStalled, "pause_ms": inMillis(next.pause)}
	},
	"learning": func(f facts) facts {
		return facts{"learns": learns(f.flag("is_listed"), f.flag("is_loopback"), f.flag("has_same_port"), f.flag("is_proxy"))}
	},
	"spread": func(f facts) facts {
		return facts{"moves": spreads(f.count("surveys"), f.time("distance_ms"), f.time("least_ms"), f.flag("outranks"))}
	},
	"survey": func(f facts) facts {
		return facts{"moves": isClearlyNearer(f.time("median_ms"), f.time("distance_ms")),
			"pause_ms": inMillis(nextSurveyPause(f.time("pause_ms")))}
	},
	"limit": func(f facts) facts {
		return facts{"value": map[string]float64{"probe_after_ms": inMillis(probeAfter), "down_after_ms": inMillis(downAfter),
			"probe_open_ms": inMillis(probeLifetime), "probes_per_address": probesPerAddressMax,
			"addresses_at_once": probedAddressesMax, "fresh_ms": inMillis(freshness), "loss_memory_ms": inMillis(lossMemory),
			"slots": slotsMax, "spare_slots": spareSlotsMax, "lane_slots": laneSlotsMax,
			"lane_slot_ms": inMillis(laneSlotTime), "trial_ms": inMillis(trialTime)}[f.text("name")]}
	},
}

func TestDecisionsAreThoseOfTheTable(t *testing.T) {
	text, err := os.ReadFile("../policy.json")
	check(t, err)
	var table struct {
		Decisions map[string]struct {
			If, Then facts
			Rules    []struct {
				Rule  string
				Cases []struct{ If, Then facts }
			}
		}
	}
	if check(t, json.Unmarshal(text, &table)); len(table.Decisions) != len(deciders) {
		t.Fatalf("the table has %d decisions, and this test %d", len(table.Decisions), len(deciders))
	}
	for name, decision := range table.Decisions {
		for _, rule := range decision.Rules {
			for _, each := range rule.Cases {
				got, want := deciders[name](decision.If.with(each.If)), decision.Then.with(each.Then)
				if !reflect.DeepEqual(got, want) {
					t.Errorf("%s\nif %v: got %v, want %v", rule.Rule, each.If, got, want)
				}
			}
		}
	}
}
