/*
 * The lease of docs/lease.md: one leader, two witnesses, Consul, and a member that knows only Consul's lock.
 * The property: nobody takes the leader key while the leader's server may accept writes.
 *
 * Time advances in ticks, and any number of ticks may pass between two steps. That covers lost and delayed
 * messages, partitions, stalled agents and dead hosts. Only the fence is punctual, as the lifeline is.
 * A downgraded witness is one that takes no more steps, together with the old member.
 *
 * The lease is the minimum of two limits: one against consents, one against the end of the session. Each run checks one
 * of them and lets the leader ignore the other, which only lengthens its lease.
 *
 * The environment variable WITHOUT names one guard to remove, by its number. Each removal must break the property.
 */

#define BASIC 2  /* the session's TTL and its lock delay */
#define SHORT 2
#define LONG 4
#define BEATS 3  /* heartbeats in one run, including the one that publishes the terms */
#define FAULTS 1 /* destroyed sessions, restores, pauses and restarts in one run */

#define GUARD_BEAT_COUNTS_FROM_SENDING 1
#define GUARD_VOUCHER_COUNTS_FROM_BEFORE_LOGIN 2
#define GUARD_VOUCHER_RESTARTS_SILENCE 3
#define GUARD_NO_VOUCHER_AFTER_CONSENT 4
#define GUARD_ALL_WITNESSES_CONSENT 5
#define GUARD_EVICTION_CHECKS_BEAT 6
#define GUARD_RESTORE_PREVENTS_CONSENT 7
#define GUARD_EVICTION_CHECKS_CONFIG 8
#define GUARD_UNANSWERED_TERMS_BIND 9
#define GUARD_VACANCY_AWAITS_LONG_LEASE 10
#define GUARD_LONG_LEASE_NEEDS_RENEWAL 11
#define GUARD_OLD_MEMBER_KEEPS_LEASE_BASIC 12
#define GUARD_RESTART_REPLACES_CONSENT 13
#define ON(guard) (without != guard)

#define AGE(timer, most) timer = (timer < (most) -> timer + 1 : timer)
#define MIN(a, b) ((a) < (b) -> (a) : (b))

mtype = { basic, changing, extended, fenced, idle, sent, committed, held, expired, destroyed, evicted };
byte without, faults;
bool byConsent;

/* Consul */
mtype key = held;
byte sessionAge, lockDelay, beat, lastBeat, consent[2];
byte savedBeat, savedConsent[2];
bool paused, oldMemberListed;

/* The leader. An age counts from before the request was sent. */
mtype lease = basic;
byte renewalAge, beatAge, shortAge;

/* Messages in transit */
mtype request = idle, voucher = idle;
byte requestAge, voucherAge;

/* The witnesses */
byte seen[2], seenAge, silence[2];
bool consented[2], uncertain[2], restarted[2];

#define LONG_HOLDS (lease == extended && beatAge < LONG && (renewalAge < LONG || !ON(GUARD_LONG_LEASE_NEEDS_RENEWAL)))
#define EVICTABLE (lease == extended || (lease == changing && ON(GUARD_UNANSWERED_TERMS_BIND)))
#define LEASE_HOLDS (byConsent -> (!EVICTABLE || shortAge < SHORT) : (renewalAge < BASIC || LONG_HOLDS))
#define CONSENTS(at) (at > 0 && consent[0] == at && (consent[1] == at || !ON(GUARD_ALL_WITNESSES_CONSENT)))
#define KEY_FREE (key != held && lockDelay == 0)

#define WITNESS(w) \
  :: d_step { seen[w] != beat -> /* reads the keys */ \
       uncertain[w] = beat < seen[w] && ON(GUARD_RESTORE_PREVENTS_CONSENT); \
       seen[w] = beat; silence[w] = 0; seenAge = (w == 0 -> 0 : seenAge); consented[w] = false } \
  :: d_step { byConsent && seen[w] > 0 && !uncertain[w] && voucher == idle /* vouches */ \
       && (!consented[w] || !ON(GUARD_NO_VOUCHER_AFTER_CONSENT)) \
       && (!restarted[w] || !ON(GUARD_RESTART_REPLACES_CONSENT)) -> \
       voucher = sent; silence[w] = (ON(GUARD_VOUCHER_RESTARTS_SILENCE) -> 0 : silence[w]) } \
  :: d_step { seen[w] > 0 && !uncertain[w] && silence[w] == SHORT -> consented[w] = true } \
  :: d_step { consented[w] || restarted[w] -> /* its member key is written */ \
       consent[w] = (consented[w] -> seen[w] : 0); restarted[w] = false }

init {
  c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; };
  if :: byConsent = true :: oldMemberListed = true :: skip fi;
end:
  do
  /* A fence ends the term for good, so nothing after it can break the property. */
  :: atomic { lease != fenced ->
    if
    :: d_step {
         if
         :: byConsent ->
            AGE(shortAge, (lease == basic -> 0 : SHORT));
            AGE(requestAge, (request == idle -> 0 : SHORT)); AGE(voucherAge, (voucher == idle -> 0 : SHORT));
            AGE(silence[0], (seen[0] -> SHORT : 0)); AGE(silence[1], (seen[1] -> SHORT : 0))
         :: else ->
            AGE(renewalAge, LONG); AGE(sessionAge, 2 * BASIC); AGE(beatAge, (lease == extended -> LONG : 0));
            AGE(requestAge, (request == idle -> 0 : LONG)); AGE(seenAge, (seen[0] -> LONG : 0))
         fi;
         lockDelay = (lockDelay > 0 -> lockDelay - 1 : 0);
         lease = (LEASE_HOLDS || paused -> lease : fenced)
       }

    /* The leader. The session of an evicted leader can still be renewed. */
    :: d_step { key == held || key == evicted -> renewalAge = 0; sessionAge = 0 }
    :: d_step { request == idle && lastBeat < BEATS && !paused &&
         (!oldMemberListed || !ON(GUARD_OLD_MEMBER_KEEPS_LEASE_BASIC)) ->
         request = sent; lease = (lease == basic -> changing : lease) }
    :: d_step { request == sent && key == held -> request = committed; lastBeat++; beat = lastBeat }
    :: d_step { request == committed ->
         beatAge = (ON(GUARD_BEAT_COUNTS_FROM_SENDING) -> requestAge : 0); shortAge = MIN(shortAge, beatAge);
         beatAge = (byConsent -> 0 : beatAge); lease = extended; request = idle; requestAge = 0 }
    :: d_step { request != idle -> request = idle; requestAge = 0 }
    :: d_step { voucher == sent && lease == extended ->
         shortAge = (ON(GUARD_VOUCHER_COUNTS_FROM_BEFORE_LOGIN) -> MIN(shortAge, voucherAge) : 0);
         voucher = idle; voucherAge = 0 }

    WITNESS(0)
    WITNESS(1)

    /* The witnesses are alike, so only the first takes the key. An eviction may arrive at any time. */
    :: d_step { key == held &&
         (consent[0] == beat || !ON(GUARD_EVICTION_CHECKS_BEAT)) &&
         CONSENTS(consent[0]) &&
         (!paused || !ON(GUARD_EVICTION_CHECKS_CONFIG)) -> key = evicted }
    :: key == evicted -> assert(false)
    /* Consents also open the election if the session has ended. */
    :: CONSENTS(beat) && !paused -> assert(false)
    :: KEY_FREE && !paused && seen[0] == beat &&
         (beat == 0 || seenAge == LONG || !ON(GUARD_VACANCY_AWAITS_LONG_LEASE)) ->
         assert(false)
    /* An old member may join at any time. One that the leader has not seen is excluded after a destroyed session (N12). */
    :: KEY_FREE && !paused && (oldMemberListed || key != destroyed) -> assert(false)

    /* Consul. An election restarts the timers of sessions. */
    :: d_step { key == held && sessionAge == 2 * BASIC -> key = expired; lockDelay = BASIC }
    :: sessionAge = 0
    :: d_step { faults < FAULTS && !byConsent && key == held -> faults++; key = destroyed; lockDelay = BASIC }
    :: d_step { faults < FAULTS && byConsent -> faults++; paused = true }
    :: d_step { faults < FAULTS && byConsent -> faults++;
         restarted[1] = true; seen[1] = 0; silence[1] = 0; consented[1] = false; uncertain[1] = false }
    :: d_step { faults < FAULTS && beat > 0 && key == held -> faults++;
         savedBeat = beat; savedConsent[0] = consent[0]; savedConsent[1] = consent[1] }
    /* Every witness has read a heartbeat since the snapshot (N10), and requests in transit fail. */
    :: d_step { savedBeat > 0 && seen[0] > savedBeat && seen[1] > savedBeat ->
         beat = savedBeat; consent[0] = savedConsent[0]; consent[1] = savedConsent[1];
         key = held; sessionAge = 0; lockDelay = 0; savedBeat = 0; savedConsent[0] = 0; savedConsent[1] = 0 }
    fi }
  od
}
