/*
 * The lease of src/manage/plan/extended-lease.ts: one leader, two other agents, Consul, and a member that knows only Consul's lock.
 * The properties:
 *   1. Nobody takes the leader key while the leader's server may accept writes.
 *   2. A change of the terms fences no leader that both the old and the new terms would keep running.
 *   3. A witness can vouch from the moment that the leader depends on it.
 *
 * Time advances in ticks, and any number of ticks may pass between two steps. That covers lost and delayed
 * messages, partitions, stalled agents and dead hosts. Only the fence is punctual, as the lifeline is.
 * A witness counts silence whether or not it reaches Consul. A downgraded witness is one that takes no more steps,
 * together with the old member. An ordinary edit of the configuration changes nothing here, so it is no step.
 *
 * The lease is the minimum of two limits: one against consents, one against the end of the session. Each run checks one
 * of them and lets the leader ignore the other, which only lengthens its lease.
 *
 * The environment variable WITHOUT names one guard to remove, by its number. Each removal must break a property.
 */

#define BASIC 2 /* the session's TTL and its lock delay */
#define SHORT 2
#define LONG 4
#define BEATS 3 /* heartbeats in one run, including those that publish terms */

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
#define GUARD_VOUCHER_COUNTS_BY_SESSION 14
#define GUARD_CONSENT_COUNTS_BY_SESSION 15
#define GUARD_VOUCHER_COUNTS_ONLY_FROM_WITNESS 16
#define GUARD_FORMER_TERMS_BIND_UNTIL_READ_BACK 17
#define GUARD_CHANGE_KEEPS_LONG_LEASE 18
#define GUARD_CHANGE_KEEPS_VOUCHERS 19
#define GUARD_BASIC_OFFER_ENDS_LONG_LEASE 20
#define GUARD_WITNESS_LISTED_AFTER_LOGIN 21
#define GUARD_MEMBER_VOUCHES_BEFORE_LISTED 22
#define GUARD_LONG_ABSENCE_RESTARTS_SILENCE 23
#define GUARD_FENCING_STOPS_ONCE_RECORDED 24
#define GUARD_VACANCY_AWAITS_UNFENCED_LEADER 25
#define GUARD_RELEASE_AWAITS_PROMOTION 26
#define GUARD_RELEASE_CHECKS_TERM 27
#define GUARD_RESTORED_RELEASE_AWAITS_LONG_LEASE 28
#define ON(guard) (without != guard)
/* These guards belong to the limit against the end of the session. The search for their failure skips the other runs. */
#define WITHOUT_SESSION_GUARD ((without >= 10 && without <= 12) || without == 18 || without == 20 || without >= 25)

#define AGE(timer, most) timer = (timer < (most) -> timer + 1 : timer)
#define MIN(a, b) ((a) < (b) -> (a) : (b))

/* Terms are a set of witnesses, with one bit for each agent, or one of two kinds of basic lease. */
#define BOTH 3
#define NONE 4
#define UNFENCED 5
#define EXTENDED(t) (t <= BOTH)
#define LISTS(t, w) (EXTENDED(t) && (t & (1 << w)) != 0)

mtype = { idle, sent, committed, held, expired, destroyed, evicted, released, standby, promoting, forgotten, primary };
/* What happens in a run besides delays, elections and the end of the session. */
mtype = { join, membership, replacement, restore, pause, restart, destruction, oldMember, oldLeader, release };
mtype story;
byte without;
bool byConsent, happened;

/* Consul */
mtype key = held;
byte terms = NONE, sessionAge, lockDelay, beat, lastBeat, consent[2];
byte savedBeat, savedConsent[2];
bool paused;

/* The leader. `own` is what it has read back, `offer` what it has sent. An age counts from before the request was sent,
   or from a voucher that counts under those terms. */
mtype server = primary;
bool fenced;
byte own = NONE, offer = NONE, renewalAge, beatAge, offerAge, unvouchedAge;

/* Messages in transit */
mtype request = idle, voucher = idle;
byte requestAge, voucherAge, voucherFrom;

/* The other agents. In a replacement they have one name, and agent 1 takes the member key from agent 0. */
byte seen[2], seenAge, silence[2];
bool seenListed[2], loggedIn[2], consented[2], uncertain[2], restarted[2], absent[2];

#define HAS_KEY(w) (story != replacement || happened == w)
#define NAMED(t, w, guard) (LISTS(t, w) || (story == replacement && !ON(guard) && LISTS(t, (1 - w))))
#define COUNTS(t, w) (NAMED(t, w, GUARD_VOUCHER_COUNTS_BY_SESSION) || !ON(GUARD_VOUCHER_COUNTS_ONLY_FROM_WITNESS))
#define EVICTABLE(t) (EXTENDED(t) && t != 0)
#define SHORT_HOLDS(t, age) (!EVICTABLE(t) || age < SHORT)
#define LONG_HOLDS(t) (EXTENDED(t) && beatAge < LONG && (renewalAge < LONG || !ON(GUARD_LONG_LEASE_NEEDS_RENEWAL)))
#define HOLDS(t, age) (byConsent -> SHORT_HOLDS(t, age) : (renewalAge < BASIC || LONG_HOLDS(t)))
#define OWN_HOLDS HOLDS(own, beatAge)
#define OFFER_HOLDS HOLDS(offer, offerAge)
#define CHANGE_HOLDS ( \
  (OWN_HOLDS || (byConsent && !ON(GUARD_FORMER_TERMS_BIND_UNTIL_READ_BACK))) && \
  (OFFER_HOLDS || !ON((byConsent -> GUARD_UNANSWERED_TERMS_BIND : GUARD_BASIC_OFFER_ENDS_LONG_LEASE))) && \
  (renewalAge < BASIC || ON(GUARD_CHANGE_KEEPS_LONG_LEASE)) && \
  unvouchedAge < SHORT)
/* An older leader stops fencing as soon as it reads a pause. Its run has no resume (N6). */
#define IS_UNFENCED ((story == oldLeader && paused) || \
  (offer == UNFENCED && (own == UNFENCED || !ON(GUARD_FENCING_STOPS_ONCE_RECORDED))))

#define CONSENT_OF(w, at) (!LISTS(terms, w) || consent[w] == at || \
  (story == replacement && !ON(GUARD_CONSENT_COUNTS_BY_SESSION) && consent[1 - w] == at))
#define CONSENTS(at) (at > 0 && EVICTABLE(terms) && \
  CONSENT_OF(0, at) && (CONSENT_OF(1, at) || (terms == BOTH && !ON(GUARD_ALL_WITNESSES_CONSENT))))
#define KEY_FREE (key != held && lockDelay == 0 && !paused && (terms != UNFENCED || !ON(GUARD_VACANCY_AWAITS_UNFENCED_LEADER)))

#define CAN_VOUCH(w) (loggedIn[w] && (seenListed[w] || ON(GUARD_MEMBER_VOUCHES_BEFORE_LISTED)))
#define MAY_LIST(t, w) (!LISTS(t, w) || \
  ((loggedIn[w] || !ON(GUARD_WITNESS_LISTED_AFTER_LOGIN)) && HAS_KEY(w)))
#define MAY_OFFER (offer == own && lastBeat < BEATS && renewalAge < BASIC)
#define OFFER(t) offer = t; offerAge = 0
#define CHANGES (story == join || story == membership || story == replacement)
#define CHANGE(t) \
  :: d_step { CHANGES && MAY_OFFER && own != t && \
       MAY_LIST(t, 0) && MAY_LIST(t, 1) -> \
       OFFER(t); assert(story != join || ((!LISTS(t, 0) || CAN_VOUCH(0)) && (!LISTS(t, 1) || CAN_VOUCH(1)))) }

#define AGENT(w) \
  :: d_step { seen[w] != beat -> /* reads the keys */ \
       uncertain[w] = beat < seen[w] && ON(GUARD_RESTORE_PREVENTS_CONSENT); \
       seen[w] = beat; silence[w] = 0; seenAge = (w == 0 -> 0 : seenAge); consented[w] = false; \
       seenListed[w] = !ON(GUARD_MEMBER_VOUCHES_BEFORE_LISTED) && LISTS(terms, w) } \
  :: d_step { absent[w] -> /* reaches Consul again */ \
       absent[w] = false; silence[w] = (ON(GUARD_LONG_ABSENCE_RESTARTS_SILENCE) -> 0 : silence[w]) } \
  :: d_step { seen[w] > 0 && !loggedIn[w] && HAS_KEY(w) -> loggedIn[w] = true } \
  :: d_step { byConsent && seen[w] > 0 && !uncertain[w] && voucher == idle /* vouches */ \
       && (!consented[w] || !ON(GUARD_NO_VOUCHER_AFTER_CONSENT)) \
       && (!restarted[w] || !ON(GUARD_RESTART_REPLACES_CONSENT)) -> \
       voucher = sent; voucherFrom = w; silence[w] = (ON(GUARD_VOUCHER_RESTARTS_SILENCE) -> 0 : silence[w]) } \
  :: d_step { seen[w] > 0 && !uncertain[w] && !absent[w] && silence[w] == SHORT -> consented[w] = true } \
  :: d_step { (consented[w] || restarted[w]) && HAS_KEY(w) -> /* its member key is written */ \
       consent[w] = (consented[w] -> seen[w] : 0); restarted[w] = false }

#define HAPPENS(what) (story == what && !happened)
#define RESTORE \
  beat = savedBeat; consent[0] = savedConsent[0]; consent[1] = savedConsent[1]; \
  key = held; sessionAge = 0; lockDelay = 0; savedBeat = 0; savedConsent[0] = 0; savedConsent[1] = 0

init {
  c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; };
  if
  :: !WITHOUT_SESSION_GUARD -> byConsent = true;
     if
     :: story = restart :: story = join :: story = oldLeader :: story = restore :: story = pause :: story = replacement
     :: story = membership
     fi
  :: if :: story = destruction :: story = oldMember :: story = restore :: story = pause :: story = membership fi
  :: story = release; server = standby
  fi;
  loggedIn[0] = story != join; loggedIn[1] = story != join;
  /* These runs begin under terms that every agent has read. A join needs one heartbeat less. */
  if
  :: story == join -> terms = 0
  :: story == replacement || story == membership -> terms = 1
  :: (story == membership || story == restart || story == restore || story == oldLeader) && byConsent -> terms = BOTH
  :: !CHANGES && (story == pause || !byConsent)
  fi;
  own = terms; offer = terms; beat = EXTENDED(terms); lastBeat = beat + (story == join); seen[0] = beat; seen[1] = beat;
end:
  do
  /* A fence ends the term for good, so nothing after it can break a property. */
  :: atomic { !fenced ->
    if
    :: d_step {
         if
         :: byConsent ->
            AGE(beatAge, (EVICTABLE(own) -> SHORT : 0)); AGE(offerAge, (offer != own && EVICTABLE(offer) -> SHORT : 0));
            AGE(unvouchedAge, (offer != own && !ON(GUARD_CHANGE_KEEPS_VOUCHERS) -> SHORT : 0));
            AGE(requestAge, (request == idle -> 0 : SHORT)); AGE(voucherAge, (voucher == idle -> 0 : SHORT));
            AGE(silence[0], (seen[0] -> SHORT : 0)); AGE(silence[1], (seen[1] -> SHORT : 0))
         :: else ->
            AGE(renewalAge, LONG); AGE(sessionAge, 2 * BASIC); AGE(beatAge, (EXTENDED(own) || offer != own -> LONG : 0));
            AGE(requestAge, (request == idle -> 0 : LONG)); AGE(seenAge, (seen[0] || uncertain[0] -> LONG : 0))
         fi;
         lockDelay = (lockDelay > 0 -> lockDelay - 1 : 0);
         fenced = !IS_UNFENCED && !(offer == own -> OWN_HOLDS : CHANGE_HOLDS);
         assert(!fenced || !OWN_HOLDS || !OFFER_HOLDS)
       }

    /* The leader. The session of an evicted leader can still be renewed. */
    :: d_step { key == held || key == evicted -> renewalAge = 0; sessionAge = 0 }
    :: d_step { request == idle && EXTENDED(own) && lastBeat < BEATS -> request = sent }
    :: d_step { request == sent && key == held && terms == own && lastBeat < BEATS ->
         request = committed; lastBeat++; beat = lastBeat }
    :: d_step { request == committed ->
         requestAge = (ON(GUARD_BEAT_COUNTS_FROM_SENDING) -> requestAge : 0);
         beatAge = MIN(beatAge, requestAge); offerAge = MIN(offerAge, requestAge); request = idle; requestAge = 0 }
    :: d_step { request != idle -> request = idle; requestAge = 0 }
    :: d_step { voucher == sent ->
         voucherAge = (ON(GUARD_VOUCHER_COUNTS_FROM_BEFORE_LOGIN) -> voucherAge : 0);
         beatAge = (COUNTS(own, voucherFrom) -> MIN(beatAge, voucherAge) : beatAge);
         offerAge = (COUNTS(offer, voucherFrom) -> MIN(offerAge, voucherAge) : offerAge);
         voucher = idle; voucherAge = 0; voucherFrom = 0 }

    /* Its terms. It may read of a pause, or of its end, at any later time. */
    CHANGE(0)
    CHANGE(1)
    CHANGE(2)
    CHANGE(BOTH)
    CHANGE(NONE)
    :: d_step { !CHANGES && MAY_OFFER && !EXTENDED(own) && !paused &&
         (story != oldMember || !ON(GUARD_OLD_MEMBER_KEEPS_LEASE_BASIC)) -> OFFER(BOTH) }
    :: d_step { story == pause && happened && MAY_OFFER && own != UNFENCED -> OFFER(UNFENCED) }
    :: d_step { offer != own && terms == own && key == held -> terms = offer; lastBeat++; beat = lastBeat }
    :: d_step { offer != own && terms == offer ->
         own = offer; beatAge = (byConsent -> offerAge : (EXTENDED(own) -> beatAge : 0)); offerAge = 0; unvouchedAge = 0;
         request = idle; requestAge = 0 }

    /* It releases the key only with a server that accepts no writes. One that is being promoted still looks like a standby. */
    :: d_step { server == standby && key == held -> server = promoting }
    :: d_step { server == promoting -> server = forgotten } /* its agent restarts */
    :: d_step { server == promoting || server == forgotten -> server = primary }
    :: d_step { key == held && (server == standby || (server == forgotten && !ON(GUARD_RELEASE_AWAITS_PROMOTION))) ->
         key = released; terms = NONE; lastBeat++; beat = lastBeat }
    /* A release from an earlier term of the same session arrives late. */
    :: d_step { story == release && key == held && !ON(GUARD_RELEASE_CHECKS_TERM) ->
         key = released; terms = NONE; lastBeat++; beat = lastBeat }

    AGENT(0)
    :: byConsent -> if AGENT(1) :: else fi

    /* An eviction may arrive at any time. */
    :: d_step { key == held && (!paused || !ON(GUARD_EVICTION_CHECKS_CONFIG)) &&
         (CONSENTS(beat) || (!ON(GUARD_EVICTION_CHECKS_BEAT) && CONSENTS(consent[0]))) -> key = evicted }
    :: key == evicted -> assert(false)
    /* Consents also open the election if the session has ended. */
    :: CONSENTS(beat) && !paused -> assert(false)
    /* The agents are alike, so only the first takes a vacant key. */
    :: KEY_FREE && seen[0] == beat &&
         (seenAge == LONG || (uncertain[0] -> !ON(GUARD_RESTORED_RELEASE_AWAITS_LONG_LEASE) :
                                              (!EXTENDED(terms) || !ON(GUARD_VACANCY_AWAITS_LONG_LEASE)))) ->
         assert(server == standby)
    /* An old member may join at any time. One that the leader has not seen is excluded if the session did not expire (N12). */
    :: KEY_FREE && (story == oldMember || key == expired) -> assert(server == standby)

    /* Consul. An election restarts the timers of sessions. */
    :: d_step { key == held && sessionAge == 2 * BASIC -> key = expired; lockDelay = BASIC }
    :: sessionAge = 0
    :: d_step { !byConsent && story != restore && story != release && key == held -> key = destroyed; lockDelay = BASIC }
    :: d_step { HAPPENS(pause) || HAPPENS(oldLeader) -> happened = true; paused = true }
    :: d_step { paused && story == pause -> paused = false }
    :: d_step { HAPPENS(replacement) -> happened = true; consent[0] = 0 }
    /* The new run of an agent is taken for the old one, as under terms that have only names. */
    :: d_step { HAPPENS(restart) -> happened = true;
         restarted[1] = true; seen[1] = 0; silence[1] = 0; consented[1] = false; uncertain[1] = false }
    :: d_step { HAPPENS(restore) && beat > 0 && key == held -> happened = true;
         savedBeat = beat; savedConsent[0] = consent[0]; savedConsent[1] = consent[1] }
    /* Every witness has read a heartbeat since the snapshot (N10). */
    :: d_step { savedBeat > 0 && seen[0] > savedBeat && (seen[1] > savedBeat || !byConsent) -> RESTORE }
    /* Or none has, because they have been without Consul for longer than the long lease. */
    :: d_step { savedBeat > 0 && byConsent && seen[0] <= savedBeat && seen[1] <= savedBeat && !consented[0] ->
         RESTORE; absent[0] = true; absent[1] = true }
    /* The snapshot is from the release before this term. */
    :: d_step { HAPPENS(restore) && !byConsent && seen[0] > 0 && key == held -> happened = true;
         key = released; terms = NONE; beat = 0; lastBeat = BEATS }
    fi }
  od
}
