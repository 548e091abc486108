/*
 * Pause and resume: one leader with its lifeline, one standby, Consul, and an operator. Three properties:
 *   - nobody takes the leader key while the leader's server accepts writes, or is about to;
 *   - nobody takes it while the leader's agent is alive and its intact data is still being recovered;
 *   - a leader that has acknowledged the pause is not fenced until it has read of the resume.
 *
 * There is no clock. lease.pml shows that a guarded server is fenced before the lease ends for the others, so here that is one
 * step. Any step may be delayed for ever, which covers partitions, stalls and lost messages.
 *
 * Left out: a forced failover, a server that an operator starts by hand, and a lease key that is lost before the standby has
 * read it or while its agent restarts (N6).
 *
 * The environment variable WITHOUT names one guard to remove, by its number. Each removal must break a property.
 */

#define GUARD_SUCCESSOR_OBEYS_RECORD 1
#define GUARD_FENCING_ENDS_AFTER_RECORD 2
#define GUARD_UNANSWERED_REMOVAL_BINDS 3
#define GUARD_RELEASE_KEEPS_RECORD 4
#define GUARD_LOST_RECORD_IS_REMEMBERED 5
#define GUARD_LOST_RECORD_RESUMES_NO_FENCING 6
#define GUARD_ACKNOWLEDGEMENT_FOLLOWS_RECORD 7
#define GUARD_PROMOTION_IS_ON_DISK 8
#define GUARD_BID_AWAITS_RECOVERY 9
#define GUARD_OTHER_DATA_MAKES_NO_BID 10
#define ON(guard) (without != guard)

mtype = { fencing, unfenced, released, lost, promoting, primary, recovering, standby, broken };
byte without;

/* Consul. A write in transit succeeds only over the version that it was sent for. */
bool paused, keyHeld = true, sessionAlive = true, bid, recordInTransit, removalInTransit;
mtype record = fencing;

/* The leader's host. `guarded` is the lifeline's state, which outlives the agent. */
mtype server;
bool guarded = true, acknowledged;

/* The memory of the leader's agent */
bool knowsPause, readIsCurrent, sentRemoval, mayWrite = true, knowsPromotion = true, isEarlierRun;

/* The memory of the standby's agent */
bool sawRecord;

#define WRITES (server == primary || server == promoting)

inline store(value) {
  record = value; recordInTransit = false; removalInTransit = false; readIsCurrent = false; sentRemoval = false
}

inline fence() {
  if
  :: guarded && WRITES -> assert(!acknowledged); server = recovering
  :: else
  fi
}

/* Every write of the lease key checks the leader key's session and term. */
inline endTerm() {
  keyHeld = false; recordInTransit = false; removalInTransit = false; isEarlierRun = false
}

c_decl { extern char *getenv(const char *); }

init {
  c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; };
  if :: server = primary :: server = promoting fi;
end:
  do
  /* The operator, and Consul */
  :: paused = !paused
  :: d_step { recordInTransit -> store(unfenced) }
  :: d_step { removalInTransit -> store(fencing) }
  :: d_step { sessionAlive -> fence(); endTerm(); sessionAlive = false; bid = false }
  :: d_step { record == unfenced && sawRecord -> store(lost) }

  /* The leader's server */
  :: d_step { server == promoting -> server = primary }
  :: d_step { WRITES -> server = recovering } /* a crash or a reboot */
  :: d_step { server == recovering -> server = standby }
  :: d_step { server == recovering -> server = broken }

  /* The leader's agent */
  :: d_step { true -> /* reads the keys */
       knowsPause = paused; readIsCurrent = true; acknowledged = acknowledged && paused;
       if
       :: !paused -> guarded = true
       :: paused && record == lost && !ON(GUARD_LOST_RECORD_RESUMES_NO_FENCING) -> guarded = true
       :: paused && !isEarlierRun && !ON(GUARD_FENCING_ENDS_AFTER_RECORD) -> guarded = false
       :: paused && !isEarlierRun && record == unfenced && (!sentRemoval || !ON(GUARD_UNANSWERED_REMOVAL_BINDS)) ->
          guarded = false
       :: else
       fi }
  :: d_step { keyHeld && !isEarlierRun && readIsCurrent && knowsPause -> recordInTransit = true }
  :: d_step { keyHeld && !isEarlierRun && readIsCurrent && !knowsPause -> removalInTransit = true; sentRemoval = true }
  :: d_step { knowsPause && (!guarded || !ON(GUARD_ACKNOWLEDGEMENT_FOLLOWS_RECORD)) -> acknowledged = true }
  :: mayWrite = (server == primary || (server == promoting && knowsPromotion)) /* polls its server */
  :: d_step { !keyHeld -> fence() }
  :: d_step { keyHeld && (!mayWrite || (knowsPause && !guarded)) -> /* releases the key, or exits */
       endTerm();
       if
       :: !mayWrite || !ON(GUARD_RELEASE_KEEPS_RECORD) -> store(released)
       :: else
       fi }
  :: d_step { !sessionAlive -> sessionAlive = true }
  :: d_step { sessionAlive && !keyHeld && server == primary -> keyHeld = true; bid = false }
  :: d_step { sessionAlive && !keyHeld && !mayWrite && (server != recovering || !ON(GUARD_BID_AWAITS_RECOVERY)) -> bid = true }
  :: d_step { true -> /* restarts */
       isEarlierRun = keyHeld; readIsCurrent = false; sentRemoval = false; mayWrite = true;
       knowsPromotion = ON(GUARD_PROMOTION_IS_ON_DISK) }
  :: d_step { isEarlierRun && server == primary -> endTerm(); keyHeld = true } /* takes over its earlier run's key */

  /* Another host joins under the leader's name, and bids. */
  :: d_step { !sessionAlive && !ON(GUARD_OTHER_DATA_MAKES_NO_BID) -> bid = true }

  /* The standby's agent. Taking the key checks the version of the lease key, so it follows a current read. */
  :: sawRecord = (record == unfenced || (record == lost && sawRecord))
  :: d_step { record != lost -> sawRecord = false } /* restarts */
  :: d_step { !keyHeld && !paused && (bid || (!sessionAlive
       && (record != unfenced || !ON(GUARD_SUCCESSOR_OBEYS_RECORD))
       && (record != lost || !sawRecord || !ON(GUARD_LOST_RECORD_IS_REMEMBERED)))) ->
       assert(!WRITES);
       assert(!sessionAlive || server != recovering) }
  od
}
