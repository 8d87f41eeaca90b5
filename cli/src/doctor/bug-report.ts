import { readGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { runOnGateway } from '@muster/gateway/access/gateway-ssh.ts'
import { inventoryOf } from '@muster/gateway/inventory.ts'
import { openConnection } from '@muster/jobs/cluster/connection.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { openCluster } from '../clusters/cluster-control.ts'
import { formatEvent } from '../clusters/watch-deployment.ts'
import type { CliDeps } from '../deps.ts'
import { redact } from '../files/redact.ts'
import { readTranscript } from '../files/transcript.ts'
import { entryOf } from '../files/up-state.ts'
import type { ListedAccount } from '../up/targets.ts'
import type { Subject } from './check-path.ts'

/** Bounds what a head can add to a report. */
const MAX_HEAD_CHARS = 1e6
type Section = readonly [title: string, read: (deps: CliDeps) => Promise<string | undefined>]

const TIMEOUT_MS = 60_000
const MAX_SECTION_CHARS = 200_000
/** The oldest machine is usually the head, and the newest ones show why launches fail. */
const NEWEST_MACHINES = 3

/** Describes a gateway or a head. It reads no configuration, user-data or job. */
const DESCRIBE_MACHINE = `grep PRETTY /etc/os-release; uname -rm; uptime; free -m; df -lh; ip -brief address; grep nameserver /etc/resolv.conf
systemctl --failed --no-legend
for unit in cloud-final muster-bootstrap muster-agent muster-cloud-agent muster-own-agent muster-coordinator muster-forward slurmctld; do
  $([ "$(id -u)" = 0 ] || echo sudo -n) journalctl --quiet --no-pager --output=short-iso --lines=120 --unit=$unit
done | cut -c 1-600`

/** Collects a bug report. A part that cannot be read says why, because reports matter most when little works. */
export async function collectReport(outer: CliDeps, subject: Subject, checks: string): Promise<string> {
  const limit = timeoutSignal(outer.clock, TIMEOUT_MS, outer.signal)
  const deps = { ...outer, signal: limit.signal, terminal: { ...outer.terminal, isInteractive: false } }
  const sections: readonly Section[] = [
    ['Checks', async () => checks],
    ['The latest plans, and the time of each step', readTranscript],
    ...clusterSections(subject),
    ...subject.clouds.flatMap((cloud) => gatewaySections(entryOf(subject.state.clouds, cloud ?? '')?.id)),
    ...subject.accounts.flatMap(consoleSections),
  ]
  const texts = await Promise.all(
    sections.map(async ([title, read]) => {
      const text = await read(deps).catch((error: unknown) => `Not available: ${messageOf(error)}`)
      // Masked before it is cut, or half a key would go unrecognized.
      const masked = redact(text?.trim() || 'Nothing.', deps.environment.variables).slice(-MAX_SECTION_CHARS)
      return `==== ${title} ====\n${masked}\n`
    }),
  ).finally(limit.cancel)
  outer.signal.throwIfAborted()
  return texts.join('\n').replaceAll('\t', '  ').split(/\r*\n/).map(printable).join('\n')
}

function clusterSections({ cluster, host }: Subject): readonly Section[] {
  if (cluster === undefined) return []
  const readStatus = async (deps: CliDeps) => {
    const { status } = await (await openCluster(deps, cluster)).deployment()
    return [{ ...status, name: cluster }, ...status.machines]
      .map((one) => `${one.name}: ${one.state} since ${one.since}. ${one.reason}`)
      .join('\n')
  }
  const readEvents = async (deps: CliDeps) =>
    (await (await openCluster(deps, cluster)).newEvents())
      .map((entry) => `${entry.at}  ${formatEvent(entry)}`)
      .join('\n')
  const readHead = async (deps: CliDeps) => {
    if (host === undefined) return undefined
    await using connection = await openConnection(deps, host)
    const input = `{ sinfo --version; timeout 10 sinfo --list-reasons\n${DESCRIBE_MACHINE}; } 2>&1 </dev/null; true\n`
    let text = ''
    const onLine = (line: string) => {
      if (text.length < MAX_HEAD_CHARS) text += `${line}\n`
    }
    await connection.execute('bash --norc', { input, onLine, signal: deps.signal })
    return text.trimEnd()
  }
  return [
    ['Status', readStatus],
    ['Events', readEvents],
    ['Head', readHead],
  ]
}

function gatewaySections(id: string | undefined): readonly Section[] {
  if (id === undefined) return []
  const read = async (deps: CliDeps) => {
    const record = await readGatewayRecord(deps, id)
    return record?.addresses && (await runOnGateway(deps, record, `exec 2>&1; ${DESCRIBE_MACHINE}`)).output
  }
  return [[`Gateway ${id}`, read]]
}

function consoleSections({ account, inventories, gateway = '' }: ListedAccount): readonly Section[] {
  const { instances, machines } = inventoryOf(inventories, gateway)
  const byAge = machines.toSorted((left, right) => (left.createdAt ?? 0) - (right.createdAt ?? 0))
  return Array.from(new Set([...instances, ...byAge.slice(0, 1), ...byAge.slice(-NEWEST_MACHINES)]), (one) => [
    `Console of ${instances.includes(one) ? 'the gateway' : one.id} in ${account.cloud} (${one.state})`,
    ({ signal }) => account.api.console(one.id, signal),
  ])
}
