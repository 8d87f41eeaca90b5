import { parseBudget } from '@muster/clusters/costs/parse-budget.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { CloudAllowance } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { CliError } from '../cli-error.ts'

/** Raw values of the limit flags of `share cloud`. */
export interface LimitOptions {
  readonly machines?: string
  readonly cpus?: string
  readonly memory?: string
  readonly storage?: string
  readonly money?: string
}

const MIB_PER_GIB = 1024
/** Flag value that removes a limit. */
const NONE = 'none'

/** Merges the limit flags into the current limits. Omitted limits are unchanged. @throws {CliError} usage */
export function readLimits(
  present: CloudAllowance | undefined,
  { machines, cpus, memory, storage, money }: LimitOptions,
): CloudAllowance {
  return withoutUndefined({
    ...present,
    ...(machines === undefined ? {} : { machines: readCount('machines', machines) }),
    ...(cpus === undefined ? {} : { cpus: readCount('cpus', cpus) }),
    ...(memory === undefined ? {} : { memoryMiB: readCount('memory', memory, MIB_PER_GIB) }),
    ...(storage === undefined ? {} : { storageGiB: readCount('storage', storage) }),
    ...(money === undefined ? {} : { moneyPerMonth: readMoney(money) }),
  })
}

function readCount(option: string, text: string, factor = 1): number | undefined {
  if (text === NONE) return undefined
  if (/^\d{1,7}$/.test(text)) return Number(text) * factor
  throw new CliError('usage', `"${printable(text)}" is not a whole number`, {
    hint: `Use --${option} 10, or --${option} ${NONE} for no limit.`,
  })
}

function readMoney(text: string): CloudAllowance['moneyPerMonth'] {
  const budget = text === NONE ? undefined : parseBudget(text)
  if (text === NONE || budget !== undefined) return budget
  throw new CliError('usage', `"${printable(text)}" is not an amount with a currency`, {
    hint: `Use --money "200 EUR", or --money ${NONE} for no limit.`,
  })
}
