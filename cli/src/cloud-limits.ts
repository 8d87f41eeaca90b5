import { readBudget } from '@muster/clusters/costs/read-budget.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { CloudAllowance } from '@muster/protocol/wire/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { CliError } from './cli-error.ts'

/** What somebody may take of a cloud, as it is typed. */
export interface LimitOptions {
  readonly machines?: string
  readonly cpus?: string
  readonly memory?: string
  readonly money?: string
}

const MIB_PER_GIB = 1024
/** Lifts a limit. */
const NONE = 'none'

/** The limits after a change: those that are not named stay as they are. @throws {CliError} usage */
export function readLimits(
  present: CloudAllowance | undefined,
  { machines, cpus, memory, money }: LimitOptions,
): CloudAllowance {
  return withoutUndefined({
    ...present,
    ...(machines === undefined ? {} : { machines: readCount('machines', machines) }),
    ...(cpus === undefined ? {} : { cpus: readCount('cpus', cpus) }),
    ...(memory === undefined ? {} : { memoryMiB: readCount('memory', memory, MIB_PER_GIB) }),
    ...(money === undefined ? {} : { moneyPerMonth: readMoney(money) }),
  })
}

function readCount(option: string, text: string, factor = 1): number | undefined {
  if (text === NONE) return undefined
  if (/^\d{1,7}$/.test(text)) return Number(text) * factor
  throw new CliError('usage', `"${printable(text)}" is no whole number`, {
    hint: `Write --${option} 10, or --${option} ${NONE} for no limit.`,
  })
}

function readMoney(text: string): CloudAllowance['moneyPerMonth'] {
  const budget = text === NONE ? undefined : readBudget(text)
  if (text === NONE || budget !== undefined) return budget
  throw new CliError('usage', `"${printable(text)}" is no amount with its currency`, {
    hint: `Write --money "200 EUR", or --money ${NONE} for no limit.`,
  })
}
