/*
 * Replaced data in synchronous mode and with quorum commit: a leader (member 0), two standbys and the key sync.
 * The properties: whoever leads has every acknowledged commit, and a crash alone disqualifies nobody.
 *
 * WAL is one line, and a position counts its commits. Any member's data can be replaced at any time, by a copy (another
 * identifier, any position) or by a snapshot (the same identifier, less WAL). A replaced host is a copy.
 *
 * Left out, because it cannot be detected (N14): a snapshot whose WAL reaches the position that the key lists for the member,
 * at once or by streaming while that entry lasts.
 *
 * The environment variable WITHOUT names one guard to remove, by its number. Each removal must break a property.
 */

#define COMMITS 2
#define FAULTS 2 /* replacements in one run */

#define GUARD_IDENTIFIER_IS_COMPARED 1
#define GUARD_POSITION_IS_COMPARED 2
#define GUARD_STANDBY_IS_CHECKED 3
#define GUARD_VOTER_IS_CHECKED 4
#define GUARD_FORMER_LEADER_IS_CHECKED 5
#define GUARD_LEADER_IS_CHECKED_BEFORE_RESTART 6
#define GUARD_ENTRY_KEEPS_ITS_IDENTIFIER 7
#define GUARD_ENTRY_NEVER_GOES_BACK 8
#define GUARD_NEW_ENTRY_NEEDS_EVERY_COMMIT 9
#define GUARD_ONLY_DURABLE_WAL_IS_LISTED 10
#define ON(guard) (without != guard)

byte without, faults, acknowledged;
bool isQuorum; /* ANY 1 of the listed standbys; otherwise all of them */

/* The members. `ceiling` is how far a snapshot may get while its entry lasts. */
byte wal[3], ceiling[3];
bool isCopy[3], isReplaced[3];
bool leaderRuns = true, hasUnflushed;

/* The key sync. `isCopy` says that the identifier differs from the listed one. */
bool listed[3];
byte listedAt[3];

#define OTHER(i) (3 - (i))
#define IS_LISTED_DATA(i) \
  (!(ON(GUARD_IDENTIFIER_IS_COMPARED) && isCopy[i]) && !(ON(GUARD_POSITION_IS_COMPARED) && wal[i] < listedAt[i]))
#define VOTES(voter, i) (wal[voter] <= wal[i] && (!ON(GUARD_VOTER_IS_CHECKED) || IS_LISTED_DATA(voter)))
#define HAS_NEXT(i) (wal[i] > acknowledged)
#define IS_CONFIRMED \
  (isQuorum && listed[1] && listed[2] -> HAS_NEXT(1) || HAS_NEXT(2) : \
    (!listed[1] || HAS_NEXT(1)) && (!listed[2] || HAS_NEXT(2)))

inline unlist(i) {
  listed[i] = false; listedAt[i] = 0; ceiling[i] = COMMITS; isCopy[i] = false; isReplaced[i] = false
}

inline replace(i) {
  faults++;
  isReplaced[i] = listed[i];
  if
  :: isCopy[i] = listed[i]; if :: wal[i] = 0 :: wal[0] > 0 -> wal[i] = wal[0] - 1 :: wal[i] = wal[0] fi
  :: listedAt[i] > 0 -> wal[i] = listedAt[i] - 1; ceiling[i] = wal[i]
  :: listedAt[i] > 0 -> wal[i] = 0; ceiling[i] = listedAt[i] - 1
  fi
}

proctype standby(byte i) {
end:
  do
  :: atomic { leaderRuns && wal[i] < wal[0] && wal[i] < ceiling[i] -> wal[i]++ }
  :: atomic { faults < FAULTS -> replace(i) }

  /* The leader's writes of the key */
  :: atomic {
       leaderRuns && !listed[i] &&
       (wal[i] >= acknowledged || (isQuorum && listed[OTHER(i)]) || !ON(GUARD_NEW_ENTRY_NEEDS_EVERY_COMMIT)) ->
       listed[i] = true; listedAt[i] = wal[i]
     }
  :: atomic {
       leaderRuns && listed[i] ->
       if :: wal[i] > listedAt[i] || !ON(GUARD_ENTRY_NEVER_GOES_BACK) -> listedAt[i] = wal[i] :: else fi;
       if :: !ON(GUARD_ENTRY_KEEPS_ITS_IDENTIFIER) -> isCopy[i] = false :: else fi
     }
  :: atomic {
       /* The rest of a quorum stays listed only when it has every commit. */
       leaderRuns && listed[i] ->
       if :: isQuorum && wal[OTHER(i)] < acknowledged -> unlist(OTHER(i)) :: else fi;
       unlist(i)
     }

  /* The election */
  :: atomic {
       !leaderRuns && listed[i] && (!ON(GUARD_STANDBY_IS_CHECKED) || IS_LISTED_DATA(i)) &&
       (!isQuorum || !listed[OTHER(i)] || VOTES(OTHER(i), i) || VOTES(0, i)) ->
       assert(wal[i] >= acknowledged)
     }
  :: atomic { listed[i] && !isReplaced[i] -> assert(IS_LISTED_DATA(i)) }
  od
}

proctype leader() {
end:
  do
  :: atomic { leaderRuns && !hasUnflushed && wal[0] < COMMITS -> hasUnflushed = true }
  :: atomic { hasUnflushed -> hasUnflushed = false; wal[0]++ }
  :: atomic { leaderRuns && HAS_NEXT(0) && IS_CONFIRMED -> acknowledged++ }
  :: atomic { leaderRuns -> listedAt[0] = wal[0] + (hasUnflushed && !ON(GUARD_ONLY_DURABLE_WAL_IS_LISTED) -> 1 : 0) }
  :: atomic { leaderRuns -> leaderRuns = false; hasUnflushed = false }
  :: atomic { !leaderRuns && faults < FAULTS -> replace(0) }

  /* Its agent still holds the leader key, and starts the server as the primary. */
  :: atomic {
       !leaderRuns && (!ON(GUARD_LEADER_IS_CHECKED_BEFORE_RESTART) || IS_LISTED_DATA(0)) ->
       assert(wal[0] >= acknowledged); leaderRuns = true
     }
  /* It comes back as a standby, and is elected. */
  :: atomic {
       !leaderRuns && (!ON(GUARD_FORMER_LEADER_IS_CHECKED) || IS_LISTED_DATA(0)) -> assert(wal[0] >= acknowledged)
     }
  :: atomic { !isReplaced[0] -> assert(IS_LISTED_DATA(0)) }
  od
}

init {
  atomic {
    c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; };
    if :: isQuorum = true :: isQuorum = false fi;
    listed[0] = true;
    ceiling[1] = COMMITS; ceiling[2] = COMMITS;
    run leader(); run standby(1); run standby(2)
  }
}
