import type { Journal } from '../journal/journal.ts'
import type { CloudLimits } from '../lifecycle/limits.ts'

/** The owner's switch for new launches, set by `muster cloud enable` and `muster cloud disable`. */
export interface PowerSwitch {
  isOn(): boolean
  set(isOn: boolean): void
  /** The owner's limits. While the switch is off, the machine limit is 0. */
  limits(): CloudLimits
}

/** Loads the switch position from the journal. @param limits - the limits that apply while the switch is on */
export function openPowerSwitch(journal: Pick<Journal, 'getEntry' | 'setEntry'>, limits: CloudLimits): PowerSwitch {
  let isOn = journal.getEntry('is on') !== false
  return {
    isOn: () => isOn,
    set(next) {
      if (next !== isOn) journal.setEntry('is on', next)
      isOn = next
    },
    limits: () => (isOn ? limits : { ...limits, machines: 0 }),
  }
}
