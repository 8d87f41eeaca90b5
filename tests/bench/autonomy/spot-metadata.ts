import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { PROJECT_ROOT } from '../../program.ts'

/** A fake EC2 metadata service for machines of the `process` driver. It reports them all as spot instances. */
export interface SpotMetadata {
  /** Value for `agent_program`: runs the agent on a machine that appears to be on EC2, and uses this service. */
  readonly program: string
  /** Posts an eviction notice for the named machine. @param endsAt - epoch milliseconds */
  evict(name: string, endsAt: number): void
}

/** Starts the service. Disposing of `stack` stops it. */
export async function startSpotMetadata(stack: AsyncDisposableStack): Promise<SpotMetadata> {
  const notices = new Map<string, string>()
  const responseTo = ({ url = '' }: IncomingMessage) => {
    const [, machine = ''] = url.split('/')
    if (url.endsWith('/api/token')) return 'token'
    if (url.endsWith('/instance-life-cycle')) return 'spot'
    return url.endsWith('/spot/instance-action') ? notices.get(machine) : undefined
  }
  const server = createServer((request, response) => {
    const text = responseTo(request)
    response.writeHead(text === undefined ? 404 : 200).end(text)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  stack.defer(() => server.close().closeAllConnections())
  const folder = mkdtempSync(join(tmpdir(), 'muster-spot-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const program = join(folder, 'spot-agent')
  writeFileSync(program, scriptFor((server.address() as AddressInfo).port), { mode: 0o755 })
  return {
    program,
    evict: (name, endsAt) => void notices.set(name, JSON.stringify({ action: 'terminate', time: isoTime(endsAt) })),
  }
}

/** The script runs in its machine's folder, which is named after the machine. */
function scriptFor(port: number): string {
  return `#!/bin/sh
mkdir -p root/sys/class/dmi/id
echo 'Amazon EC2' >root/sys/class/dmi/id/sys_vendor
export AWS_EC2_METADATA_SERVICE_ENDPOINT="http://127.0.0.1:${port}/$(basename "$PWD")"
exec '${join(PROJECT_ROOT, 'bin/muster-agent')}' "$@"
`
}
