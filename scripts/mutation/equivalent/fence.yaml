manage/plan/extended-lease.ts:
  - because: Without keys or without a session, `leasedTerm` is null too.
    mutants:
      - 'planLease, keys === null -> false'
      - "planLease, session.kind !== 'held' -> false"
  - because: Only an extended lease has the field that is tested next.
    mutants:
      - "planLease, own.kind === 'extended' -> true"
      - "planEviction, seen.kind === 'extended' -> true"
  - because: A consent needs keys that were read, `evictableIn` is null without a lease key, and `consentsIn` without a heartbeat.
    mutants:
      - 'planEviction, keys?.lease == null || keys.beat === null -> false'
      - 'planEviction, keys?.lease == null || keys.beat === null -> keys?.lease == null && keys.beat === null'
      - 'planEviction, keys?.lease == null -> false'
      - 'planEviction, keys.beat === null -> false'
  - because: Only a held session has `mayEndEarly`.
    mutants:
      - "wantedTerms, session.kind === 'held' -> true"
  - because: The caller passes only members with a session, on which `witnessIdOf` falls back.
    mutants:
      - 'witnessesAmong, id !== null -> true'
  - because: No two members have the same name.
    mutants:
      - 'witnessesAmong, a < b -> a <= b'

manage/view/own-lease.ts:
  - because: Only a changing lease has `offers`, `over`, `former` and `mayBeBasic`, and a missing field passes none of the tests.
    mutants:
      - "ownAfterPublish, own.kind === 'changing' -> true"
      - "mayAlreadyBeBasic, own.kind === 'extended' -> false"
      - "ownAfterKeys, own.kind !== 'changing' -> false"
  - because: A basic lease without `isUnfenced` would be replaced by an equal one.
    mutants:
      - 'ownAfterKeys, own.isUnfenced === true -> true'
  - because: Without a lease key `record` is null too, and no record matches the missing `over` of an extended lease.
    mutants:
      - 'ownAfterKeys, lease === null -> false'
      - "ownAfterKeys, own.kind !== 'changing' || lease === null -> false"
      - "ownAfterKeys, own.kind !== 'changing' || lease === null -> own.kind !== 'changing' && lease === null"

manage/view/seen-lease.ts:
  - because: Only an extended lease has `hasConsented`.
    mutants:
      - "ownConsent, seen.kind === 'extended' -> true"
  - because: An extended lease is seen only in keys that were read, and the View never forgets its keys.
    mutants:
      - 'mayLeaseLast, consul.keys !== null -> true'

manage/view/unfenced.ts:
  - because: '`lead-memory.ts` never keeps `writtenUnder` beside a `recordedTerm`.'
    mutants:
      - 'wasPrimarySince, recordedTerm === null -> true'
  - because: Without a stored record, `isRecorded` is false too.
    mutants:
      - 'isUnfencedCurrent, stored === null -> false'
  - because: Only a changing lease has `over`, and without a lease key no record names this member.
    mutants:
      - "isRecorded, own.kind === 'changing' -> true"

manage/view/write-guard.ts:
  - because: A null deadline would count as 0, which is in the past on the monotonic clock.
    mutants:
      - 'hasLeaseLeft, deadlineMs === null -> false'
