import { decodeBase64Text } from '@muster/contexts/userdata/base64.ts'
import { readContextSh } from '@muster/contexts/userdata/context-sh.ts'
import { headerName } from '@muster/contexts/userdata/known-sections.ts'
import { type Line, splitLines } from '@muster/contexts/userdata/text.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { writeClusterFile } from './write-definition.ts'

/*
 * CernVM Online kept a cluster as one text (CONTEXT-SPEC 4.9): the context of its head, whose section [elastiq-setup] has the
 * limits, the credentials of one cloud, and the context of all workers as base64.
 */

/** A cluster of CernVM Online as files of today. */
export interface ImportedCluster {
  readonly name: string
  /** Text of the definition file. */
  readonly definition: string
  /** That its services name. They may hold secrets. */
  readonly contexts: readonly { readonly name: string; readonly text: string }[]
  readonly notes: readonly ImportNote[]
}

/** What has become of one line. */
export interface ImportNote {
  /** From 1, in the context of the head. */
  readonly line: number
  /** Never with a value: many are secrets. */
  readonly key: string
  readonly isTaken: boolean
  /** Where it is now, or why it is not taken over. */
  readonly text: string
}

/** Why a text is not imported. */
export interface ImportRefusal {
  readonly message: string
  readonly hint: string
}

type Services = Pick<ClusterDefinition['services'][number], 'min' | 'max' | 'slotsPerVm' | 'idleSeconds'>

const SECTION = 'elastiq-setup'
/** Limits of the workers; others than these have no use here. */
const NUMBERS: Readonly<Record<string, readonly [key: keyof Services, lowest: number, highest: number]>> = {
  quota_min_vms: ['min', 0, 100_000],
  quota_max_vms: ['max', 0, 100_000],
  elastiq_n_jobs_per_vm: ['slotsPerVm', 1, 4096],
  elastiq_idle_for_time_s: ['idleSeconds', 10, 604_800],
}
const NOT_TAKEN: readonly (readonly [keys: RegExp, why: string])[] = [
  [/^ec2_(aws_|api_|key_name$)/, 'the agent of a cloud has its address and credentials: see "muster cloud add"'],
  [/^ec2_image_id$/, 'the cloud agent has an image; choose another one with "image" of the service'],
  [/^ec2_flavour$/, 'the cheapest flavor is taken; write what the service needs into its "flavor"'],
  [/^elastiq_batch_plugin$/, 'only the queues of HTCondor were supported'],
  [/^elastiq_/, 'no such setting is needed: see the guide on workers that follow the queue'],
]

/** Whether a text looks like a cluster of CernVM Online. */
export function isOldCluster(text: string): boolean {
  return readHead(text)?.lines.some(isSectionStart) === true
}

/**
 * Makes a definition and two contexts of a cluster of CernVM Online: as it was stored (`VM_CONTEXT_UUID=…`), or the user-data
 * of its head.
 *
 * @param clouds - names of the clouds that it shall run in
 */
export function importCluster(text: string, clouds: readonly string[]): ImportedCluster | ImportRefusal {
  if (text.startsWith('ENCRYPTED:')) {
    const hint = `Open it first: cut -c11- FILE | openssl enc -d -aes-256-cfb8 -md md5 -a -A > cluster.txt`
    return { message: 'The cluster is encrypted with a passphrase', hint }
  }
  const head = readHead(text)
  const start = head?.lines.findIndex(isSectionStart) ?? -1
  if (head === undefined || start < 0) {
    const hint = 'It has to be the context of its head, with the section [elastiq-setup].'
    return { message: 'This is not a cluster of CernVM Online', hint }
  }
  const length = head.lines.slice(start + 1).findIndex(({ text: line }) => headerName(line) !== undefined)
  const end = length < 0 ? head.lines.length : start + 1 + length
  const settings = readSettings(head.lines.slice(start + 1, end))
  const worker = settings.get('ec2_user_data_b64')
  const workerText = worker === undefined ? undefined : decodeBase64Text(worker.value)
  const { limits, notes } = takeLimits(settings)
  const { name } = head
  const definition = writeClusterFile(name, {
    description: 'From CernVM Online',
    services: [
      { name: 'head', kind: 'singleton', context: `${name}-head`, demand: { source: 'htcondor' } },
      {
        ...{ name: 'worker', kind: 'scalable', min: 0, max: 2, ...limits, dependsOn: ['head'] },
        ...(workerText === undefined ? {} : { context: `${name}-worker` }),
      },
    ],
    clouds: clouds.map((cloud) => ({ name: cloud })),
  })
  const headText = withoutPlugin([...head.lines.slice(0, start), ...head.lines.slice(end)])
  const workers = workerText === undefined ? [] : [{ name: `${name}-worker`, text: withHeadAddress(workerText) }]
  return { name, definition, contexts: [{ name: `${name}-head`, text: headText }, ...workers], notes }
}

/** The context of the head, and the name of its cluster. */
function readHead(text: string): { readonly name: string; readonly lines: readonly Line[] } | undefined {
  const lines = splitLines(text)
  const stored = readContextSh(lines)
  if (stored === undefined) return { name: 'cluster', lines }
  const inner = decodeBase64Text(stored.get('EC2_USER_DATA')?.value ?? '')
  const title = stored.get('VM_CONTEXT_NAME')?.value ?? ''
  const name = title.replace(/^Cluster (.*) head node$/, '$1')
  return inner === undefined ? undefined : { name: toLabel(name), lines: splitLines(inner) }
}

function isSectionStart({ text }: Line): boolean {
  return headerName(text)?.trim().toLowerCase() === SECTION
}

interface Setting {
  readonly line: number
  readonly value: string
}

function readSettings(lines: readonly Line[]): ReadonlyMap<string, Setting> {
  return new Map(
    lines.flatMap(({ text, number }) => {
      const [, key, value = ''] = /^\s*([A-Za-z]\w*)\s*=\s*(.*?)\s*$/.exec(text) ?? []
      return key === undefined ? [] : [[key.toLowerCase(), { line: number, value }] as const]
    }),
  )
}

function takeLimits(settings: ReadonlyMap<string, Setting>) {
  const limits: { -readonly [Key in keyof Services]: Services[Key] } = {}
  const notes = [...settings].map(([key, { line, value }]): ImportNote => {
    const taken = (text: string) => ({ line, key, isTaken: true, text })
    const left = (text: string) => ({ line, key, isTaken: false, text })
    if (key === 'ec2_user_data_b64') {
      const isReadable = decodeBase64Text(value) !== undefined
      return isReadable ? taken('context of the service "worker"') : left('it is not text in base64')
    }
    if (key === 'elastiq_batch_plugin' && value === 'htcondor') return taken('"demand" of the service "head"')
    const [wanted, lowest, highest] = NUMBERS[key] ?? []
    if (wanted === undefined) {
      return left(NOT_TAKEN.find(([keys]) => keys.test(key))?.[1] ?? 'nothing here has this setting')
    }
    const number = /^\d{1,7}$/.test(value) ? Number(value) : -1
    if (number < Number(lowest) || number > Number(highest)) return left(`it must be from ${lowest} to ${highest}`)
    limits[wanted] = number
    return taken(`"${wanted}" of the service "worker"`)
  })
  return { limits, notes }
}

/** The context of the head without the plugin that made workers. */
function withoutPlugin(lines: readonly Line[]): string {
  return lines
    .map(({ text, terminator }) => {
      const [, start, names = ''] = /^(\s*plugins\s*=)(.*)$/i.exec(text) ?? []
      const others = names.split(/[\s,]+/).filter((one) => one !== '' && one !== SECTION)
      return (start !== undefined && names.includes(SECTION) ? start + others.join(' ') : text) + terminator
    })
    .join('')
}

/** What was put in for the head when a worker was made; now the agent of the worker does so, whenever it changes. */
function withHeadAddress(text: string): string {
  return text.replaceAll(/%(?:ipv4|ipv6|fqdn)%/g, '{{service.head.address}}')
}

/** A name that services and clusters can have. */
function toLabel(name: string): string {
  const label = name
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 50)
    .replace(/^-|-$/g, '')
  return label === '' ? 'cluster' : label
}
