// Advice that both the runbook and an error message have.

export const upgradeAdvice = 'install the slotkeeper release that wrote it, or a later one';
