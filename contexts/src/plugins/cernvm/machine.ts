import type { Resource } from '../../resources/resource.ts'
import { type Entry, splitEntries } from '../../sections/option-values.ts'
import type { ProblemList } from '../../userdata/diagnostics/problem.ts'
import type { Option } from '../../userdata/ini/ini.ts'
import { type Span, trimBlank } from '../../userdata/text.ts'
import { isAccountName, isUnitName } from '../names.ts'

/** Desired swap size in MiB, in total or per CPU. */
export interface SwapSpec {
  readonly sizeMiB: number | { readonly perCpuMiB: number }
  readonly span: Span
}

/** Command of `contextualization_command`. */
export interface UserCommand {
  readonly user: string
  readonly command: string
  readonly span: Span
}

/** Path of the swap file, on the images' writable partition. */
const SWAP_PATH = '/mnt/.rw/swapfile'
const AUTO_MIB_PER_CPU = 2048
const MAX_SWAP_MIB = 1024 * 1024
const COMMAND_TIMEOUT_SECONDS = 600

const BINARY_UNITS: Readonly<Record<string, number>> = { '': 1, K: 2 ** 10, M: 2 ** 20, G: 2 ** 30, T: 2 ** 40 }
const DECIMAL_UNITS: Readonly<Record<string, number>> = { K: 1e3, M: 1e6, G: 1e9, T: 1e12 }

/** Reads `swap_size`: `auto`, `off`, or a size as `fallocate` reads it (2g, 512MiB, 2GB, bytes). */
export function readSwap(option: Option | undefined, problems: ProblemList): SwapSpec | undefined {
  if (option === undefined || /^(?:|off|no|none|0)$/i.test(option.value)) return undefined
  const span = option.valueSpan
  if (/^auto$/i.test(option.value)) return { sizeMiB: { perCpuMiB: AUTO_MIB_PER_CPU }, span }
  const sizeMiB = parseSizeMiB(option.value)
  if (sizeMiB === undefined || sizeMiB > MAX_SWAP_MIB) {
    const hint = `Write auto, off, or a size such as 2G, up to ${MAX_SWAP_MIB / 1024} GiB.`
    problems.add('invalid-value', span, `"${option.value}" is not a valid swap size`, hint)
    return undefined
  }
  return { sizeMiB, span }
}

function parseSizeMiB(text: string): number | undefined {
  const match = /^(\d{1,15}) ?([kmgt]?)(i?b)?$/i.exec(text)
  if (match === null) return undefined
  const unit = (match[2] ?? '').toUpperCase()
  const isDecimal = unit !== '' && (match[3] ?? '').toLowerCase() === 'b'
  const factor = (isDecimal ? DECIMAL_UNITS : BINARY_UNITS)[unit]
  return factor === undefined ? undefined : Math.ceil((Number(match[1]) * factor) / 2 ** 20)
}

/** Plans the swap file for a machine with this number of CPUs. */
export function planSwap(swap: SwapSpec | undefined, cpus: number): readonly Resource[] {
  if (swap === undefined) return []
  const sizeMiB = typeof swap.sizeMiB === 'number' ? swap.sizeMiB : swap.sizeMiB.perCpuMiB * Math.max(1, cpus)
  return [{ kind: 'swap', path: SWAP_PATH, sizeMiB, origin: { plugin: 'cernvm', span: swap.span } }]
}

/** Reads `services`; a name may end in `.service`. */
export function readServices(option: Option | undefined, problems: ProblemList): readonly Entry[] {
  return splitEntries(option, 'list').map(({ text, span, index }) => {
    const unit = text.replace(/\.service$/, '')
    if (!isUnitName(unit)) problems.add('invalid-value', span, 'This is not a valid service name', 'For example: sshd')
    return { text: unit, span, index }
  })
}

/** Plans the services in the given order, without duplicates. */
export function planServices(services: readonly Entry[]): readonly Resource[] {
  const units = new Map(services.map((service) => [service.text, service]))
  return Array.from(units.values(), ({ text, span }) => ({
    kind: 'service',
    unit: text,
    restartOn: [],
    origin: { plugin: 'cernvm', span },
  }))
}

/** Reads `contextualization_command`: `USER:COMMAND`, split at the first colon. */
export function readUserCommand(option: Option | undefined, problems: ProblemList): UserCommand | undefined {
  if (option === undefined || option.value === '') return undefined
  const colon = option.value.indexOf(':')
  const user = trimBlank(option.value.slice(0, Math.max(colon, 0)))
  const command = trimBlank(option.value.slice(colon + 1))
  const span = option.valueSpan
  if (colon === -1 || command === '' || !isAccountName(user)) {
    problems.add(
      'invalid-value',
      span,
      'The command does not specify a user',
      'Write USER:COMMAND, for example alice:/bin/true',
    )
    return undefined
  }
  if (user === 'root') {
    problems.add('invalid-value', span, 'The command cannot run as root', 'Move it to the leading script.')
    return undefined
  }
  return { user, command, span }
}

/** Plans the command in a login shell of its user, as `su` did, so that quoting and pipes keep working. */
export function planUserCommand(spec: UserCommand | undefined): readonly Resource[] {
  if (spec === undefined) return []
  return [
    {
      kind: 'command',
      name: 'contextualization-command',
      argv: ['/bin/bash', '-l', '-c', spec.command],
      runAs: spec.user,
      completion: { oncePer: 'machine' },
      timeoutSeconds: COMMAND_TIMEOUT_SECONDS,
      onFailure: 'continue',
      origin: { plugin: 'cernvm', span: spec.span },
    },
  ]
}
