import { formatLink, type NetworkStatus } from '@muster/clusters/status/network-status.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ClusterControl } from '../clusters/cluster-control.ts'
import { nextStepLines } from '../clusters/format-status.ts'
import type { CliDeps } from '../deps.ts'
import { formatTable } from '../terminal/table.ts'
import type { Screen } from './screen.ts'

/** The paths between a cluster's clouds, as its machines have measured them. */
export async function readNetworkScreen(deps: CliDeps, control: ClusterControl): Promise<Screen> {
  const status = await control.network()
  const parts = [printable(status.summary), ...detailsOf(deps, status)]
  return { parts, json: status, fingerprint: parts }
}

function detailsOf({ terminal }: CliDeps, { type, links, problems }: NetworkStatus): readonly string[] {
  if (type !== 'wireguard') return []
  const rows = links.map(formatLink).map(({ clouds, path, latency, packetSize }) => [clouds, path, latency, packetSize])
  return [
    rows.length === 0
      ? 'No paths have been measured yet. That takes two running machines.'
      : formatTable(terminal, ['CLOUDS', 'PATH', 'LATENCY', 'PACKET SIZE'], rows),
    ...problems.map(({ reason, nextSteps }) =>
      [`${terminal.paint('yellow', 'problem:')} ${printable(reason)}`, ...nextStepLines(nextSteps)].join('\n'),
    ),
  ]
}
