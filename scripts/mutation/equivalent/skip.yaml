slots/view/positions.ts:
  - because: Only the types need it, since without a look the branch point is at 0/0 and on no later timeline, which adds nothing.
    mutants:
      - 'dueAtPromotion, timeline === undefined -> false'
  - because: Only the types need these, since JavaScript compares null as zero, and the code after each then gives the same result.
    mutants:
      - 'estimateWithinReach, ofOtherSite === null -> false'
      - 'beyondAtPromotion, due === null -> false'
      - 'passingOf, requested !== null -> true'
      - 'passingOf, beyond === null -> false'
  - because: A standby has no `currentLsn`, so the other half of the condition holds too.
    mutants:
      - "positionsAfterLook, look.role === 'standby' -> false"
  - because: Only the types need it, since the one caller passes only outcomes of `check_window` and `pass_positions`.
    mutants:
      - "positionsAfterOutcome, !isDone('pass_positions', outcome.done) -> false"
