import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { outputOf, startProgram } from '../../program.ts'
import { freePort } from '../../running/free-port.ts'
import { debianTree } from '../../trees/debian-tree.ts'
import { MOTO } from '../../trees/recipe.ts'
import { until } from '../../until.ts'

/** Timeout for installing moto, on the first run on a host. */
export const INSTALL_LIMIT_MS = 900_000

/** A running moto server. */
export interface Moto {
  readonly endpoint: string
  stop(): Promise<unknown>
}

/** Starts moto on a free port. */
export async function startMoto(): Promise<Moto> {
  const port = await freePort()
  const command = [await debianTree(MOTO), '/opt/moto/bin/moto_server', '--host', '127.0.0.1', '--port', String(port)]
  // The tree is shared, so nothing may be written to it.
  const server = startProgram('chroot', command, { env: { PYTHONDONTWRITEBYTECODE: '1' } })
  await until('moto to listen', () => (server.stderr().includes('Running on') ? true : undefined))
  return { endpoint: `http://127.0.0.1:${port}`, stop: () => server.stop() }
}

/** Runs the AWS CLI with `home` as its home folder and with no other variables than these, and returns its output. */
export async function runAws(home: string, variables: Readonly<Record<string, string>>, args: readonly string[]) {
  const all = {
    HOME: '/tmp',
    PATH: '/usr/bin',
    PYTHONDONTWRITEBYTECODE: '1',
    AWS_EC2_METADATA_DISABLED: 'true',
    ...variables,
  }
  const command = ['/usr/bin/env', '-i', ...Object.entries(all).map((pair) => pair.join('=')), 'aws', ...args]
  const script = 'mount --bind "$0" "$1/tmp" && exec chroot "$@"'
  return outputOf(startProgram('unshare', ['--mount', 'sh', '-c', script, home, await debianTree(MOTO), ...command]))
}

/** Starts a proxy that lets each distinct change take effect, and the first time cuts the connection instead of responding. */
export async function startCuttingProxy(target: string) {
  const seen = new Set<string>()
  const cuts: string[] = []
  const server = createServer(async (incoming, response) => {
    const body = await text(incoming)
    const parameters = new URLSearchParams(body)
    // The SDK makes up a new token for each request.
    parameters.delete('ClientToken')
    const action = parameters.get('Action') ?? 'Get'
    const isChange = !/^(Describe|Get|List|Simulate)/.test(action) && !parameters.has('DryRun')
    const upstream = request(target, { method: 'POST', headers: incoming.headers }, async (result) => {
      const content = await text(result)
      if (isChange && result.statusCode === 200 && !seen.has(String(parameters))) {
        seen.add(String(parameters))
        cuts.push(action)
        response.destroy()
      } else response.writeHead(result.statusCode ?? 502).end(content)
    })
    upstream.on('error', () => response.destroy()).end(body)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** The actions whose responses were lost. */
    cuts,
    stop: () => void server.close().closeAllConnections(),
  }
}
