slots/plan/native-orphans.ts:
  - because: Only the types need it, since `keptOrphanBecause` keeps every physical slot.
    mutants:
      - "anchorAction, slot.type === 'logical' -> true"
  - because: Only the types need it, since both callers have found the slot in the View's look.
    mutants:
      - 'keptOrphanBecause, look !== null -> true'
  - because: A blocking slot has the name of a followed one, and `publishedSlots` leaves out the names that match this pattern.
    mutants:
      - 'keptOrphanBecause, tableSyncSlotPattern.test(slot.name) -> false'
slots/plan/primary-drops.ts:
  - because: Only the types need it, since every caller passes a hold or a `drop_slot`.
    mutants:
      - "dropStep, intent.action.kind !== 'drop_slot' -> false"
  - because: Only the types need it, since only a logical slot gets the cause `drained`.
    mutants:
      - "dropStep, slot.type === 'physical' -> false"
  - because: Its results are only compared with each other, so negating both changes nothing.
    mutants:
      - 'discardsChanges, from !== to -> from === to'
slots/plan/standby-slots.ts:
  - because: Only the types need it, since `damageOf` never returns `ready`.
    mutants:
      - "inTheWay, damage.kind === 'ready' -> false"
  - because: It only saves the loop, which skips every slot that is not synchronized.
    mutants:
      - 'probe, syncedSlots(look).length === 0 -> false'
slots/view/copy-state.ts:
  - because: It only saves work, since a copy that is damaged, older, ahead or stalled does not have the verdict `ready`.
    mutants:
      - 'classifySlots, !mayNeedRepair(view, slot) -> false'
