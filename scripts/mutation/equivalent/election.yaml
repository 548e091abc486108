cluster/election.ts:
  - because: The comparison is reached only if the two values differ.
    mutants:
      - 'isBefore, more > 0 -> more >= 0'
      - 'isBefore, a.bid.unreadySlots < b.bid.unreadySlots -> a.bid.unreadySlots <= b.bid.unreadySlots'
      - 'isPreferred, a.bid.priority > b.bid.priority -> a.bid.priority >= b.bid.priority'

manage/plan/fitness.ts:
  - because: Only the types need it, since the caller passes no verdict that is ready.
    mutants:
      - "hasReason, verdict.kind !== 'ready' -> true"
  - because: Without a leader, streamLagIn measures nothing, so withinStreamLag returns the same lag.
    mutants:
      - 'unreceivedBytes, view.memory.lead.vacant !== null -> false'
  - because: Only the types need it, since null is not greater than any timeline.
    mutants:
      - 'superseded, term.timeline !== null -> true'

manage/plan/quorum-votes.ts:
  - because: It is called only during a ballot, and ballotAfter opens none without the keys.
    mutants:
      - 'patroniMs, keys !== null -> true'

manage/plan/race.ts:
  - because: It is called only for a member that is in the keys.
    mutants:
      - 'goesFirst, consul.keys === null -> false'
  - because: Only the types need it, since no member has the name null, and an absent member is not awaited.
    mutants:
      - 'awaitsRequestedCandidate, candidate === null -> false'

manage/view/former-leader.ts:
  - because: Only the types need it, since no member has the name null, and an absent member is not starting.
    mutants:
      - 'isStarting, leader === null -> false'
  - because: The only caller has already returned if another primary has no extras.
    mutants:
      - 'unrecordedPrimary, extras !== null -> true'
  - because: withVacancy records no vacancy without the keys, so the condition before it is already true.
    mutants:
      - 'formerServerToAsk, keys === null -> false'

manage/view/no-record.ts:
  - because: Only the types need it, since synchronyIn lists no standbys without keys, which also returns null.
    mutants:
      - 'rememberedInStrictMode, formerKeys === undefined -> false'
