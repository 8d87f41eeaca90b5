import { parseBudget } from '@muster/clusters/costs/parse-budget.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { CloudAllowance } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { parseMemory } from '../option-parsers.ts'

/** Raw values of the limit flags of `share cloud`. */
export interface LimitOptions {
  readonly machines?: string
  readonly cpus?: string
  readonly memory?: string
  readonly storage?: string
  readonly money?: string
}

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
    ...(memory === undefined ? {} : { memoryMiB: readMemory(memory) }),
    ...(storage === undefined ? {} : { storageGiB: readCount('storage', storage) }),
    ...(money === undefined ? {} : { moneyPerMonth: readMoney(money) }),
  })
}

function readCount(option: string, text: string): number | undefined {
  if (text === NONE) return undefined
  if (/^\d{1,7}$/.test(text)) return Number(text)
  throw new CliError('usage', `"${printable(text)}" is not a whole number`, {
    hint: `Use --${option} 10, or --${option} ${NONE} for no limit.`,
  })
}

function readMemory(text: string): number | undefined {
  const mib = parseMemory(text)
  if (text === NONE || mib !== undefined) return mib
  throw new CliError('usage', `"${printable(text)}" is not a size with a unit`, {
    hint: `Use --memory 64G, or --memory ${NONE} for no limit.`,
  })
}

function readMoney(text: string): CloudAllowance['moneyPerMonth'] {
  const budget = text === NONE ? undefined : parseBudget(text)
  if (text === NONE || budget !== undefined) return budget
  throw new CliError('usage', `"${printable(text)}" is not an amount with a currency`, {
    hint: `Use --money "200 EUR", or --money ${NONE} for no limit.`,
  })
}
