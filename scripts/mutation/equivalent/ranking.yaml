cluster/known-servers.ts:
  - because: The server is a standby by its own key, so that key is readable. The types need the test.
    mutants:
      - 'withReportedPosition, member == null -> false'
  - because: The only reader, `isPreferred`, treats an undefined `replay` like an absent one.
    mutants:
      - 'asReported, replay === undefined -> false'
  - because: Null compares as 0, and no timeline is below that. The types need the test.
    mutants:
      - 'isOfFormerTenure, published !== null -> true'

cluster/promotion-cost.ts:
  - because: '`rankingWithPoll` gives this standby a role and an end, so it is always in the order, with that end.'
    mutants:
      - 'promotionCost, here === undefined -> false'
      - 'promotionCost, throw new Error(`the ranking lacks ${name}`); -> ;'
      - 'commitLosses, here.end === null -> false'
  - because: Only a slot that would survive has no reason, and such a slot is not at risk. The types need the test.
    mutants:
      - 'slotLossesOn, found.reason === null -> false'

cluster/ranking.ts:
  - because: The comparison is made only if the two risks differ.
    mutants:
      - 'losesLess, server.slotRisk < other.slotRisk -> server.slotRisk <= other.slotRisk'
  - because: Null compares as 0, which is later than no timeline. The types need the test.
    mutants:
      - 'latestAmong, one.timeline !== null -> true'
  - because: The only caller has already returned if an end is unknown. The types need the test.
    mutants:
      - 'endsWithinLastRecord, end === null -> false'
  - because: For equal ends, `compareEnds` gets the same 0 from `compareData`.
    mutants:
      - 'endsWithinLastRecord, end.position <= theirs.position -> end.position < theirs.position'
  - because: No two servers have the same name.
    mutants:
      - 'byName, a.name < b.name -> a.name <= b.name'
