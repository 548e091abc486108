slots/view/chain.ts:
  - because: Without keys there is no current status, which the same condition refuses.
    mutants:
      - 'checkLinks, keys === null -> false'
  - because: No member is named null, and without a leader there is no current status, so no link is found either way.
    mutants:
      - 'ownLink, upstream === null -> false'

slots/view/evidence.ts:
  - because: A copy without a restart position has no invalidation point, so the limit is null too.
    mutants:
      - 'pastLimitBecause, start === null -> false'
  - because: JavaScript compares null as 0, which is below every invalidation point.
    mutants:
      - 'pastLimitBecause, end === null -> false'

slots/view/last-drill.ts:
  - because: A comparison with undefined is false, so no position has reached an absent one.
    mutants:
      - 'recordOf, record.damagedBefore !== undefined -> true'

slots/view/verdict.ts:
  - because: The deep comparison that follows includes the position, and this one only saves it for a slot that has moved.
    mutants:
      - 'reusing, was?.position === found.position -> true'
  - because: Unless the standby is excluded, only slots that the primary does not publish are left over.
    mutants:
      - 'orphanedBecause, excluded !== null -> true'
