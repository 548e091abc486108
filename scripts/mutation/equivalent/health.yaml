cluster/failover-concerns.ts:
  - because: No member is named null, so without a leader the same condition finds no running server.
    mutants:
      - 'abandonedLeader, leader === null -> false'
  - because: The standbys were selected by their state, so each of their keys has a value.
    mutants:
      - 'abandonedLeader, value !== null -> true'
  - because: No group is empty.
    mutants:
      - 'slotsAtRisk, first === undefined -> false'

cluster/losses.ts:
  - because: It only saves a pass over the history, whose entries the next step filters by the same condition.
    mutants:
      - 'unacknowledgedLosses, !entries.some(awaitsAcknowledgement) -> false'
  - because: Only an entry with an ID awaits an acknowledgement.
    mutants:
      - 'unacknowledgedLosses, id === undefined -> false'

cluster/lost-slots.ts:
  - because: The holder of a copy was found by the value of its member key.
    mutants:
      - 'nextStepTo, member == null -> false'

cluster/slot-outlook.ts:
  - because: The leader lists each slot once, so no two names are equal.
    mutants:
      - 'slotsOn, a.slot < b.slot -> a.slot <= b.slot'
  - because: A copy that is ahead has a position, and its reason is never `past_wal_limit`, so the next case gives `gap` too.
    mutants:
      - "outlookFor, case 'ahead': return as('gap', verdict.reason); -> case 'ahead':"

cluster/split.ts:
  - because: No primary is named null, so without a leader the same condition does not find it among them.
    mutants:
      - 'promotedIn, leader === null -> false'
