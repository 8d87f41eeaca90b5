import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

/** An instance of a test cloud. */
export interface InstanceAddress {
  /** The server's folder. */
  readonly folder: string
  readonly project: string
  readonly instance: string
}

interface Operation {
  readonly err: string
  /** `output` has the paths of the recorded streams, by file descriptor. */
  readonly metadata?: { readonly return?: number; readonly output?: Readonly<Record<string, string>> }
}

/**
 * Runs a program as root in an instance. Use this wherever the output matters: on a busy host, `lxc exec` before LXD 5.14
 * sometimes succeeds without it (https://github.com/canonical/lxd/issues/11422). Here the server records it in files.
 *
 * @returns its standard output
 * @throws if it cannot start, or exits with an error
 */
export async function runInInstance(address: InstanceAddress, command: readonly string[]): Promise<string> {
  const body = JSON.stringify({ command, 'record-output': true })
  const started = await call(address, 'POST', `/1.0/instances/${address.instance}/exec`, body)
  const { operation } = JSON.parse(started) as { operation: string }
  const ended = await call(address, 'GET', `${new URL(operation, 'http://lxd').pathname}/wait`)
  const { err, metadata: result } = (JSON.parse(ended) as { metadata: Operation }).metadata
  const [stdout, stderr] = await Promise.all(['1', '2'].map((stream) => takeLog(address, result?.output?.[stream])))
  if (result?.return === 0) return stdout ?? ''
  throw new Error(
    `${command.join(' ')}\nended with ${result?.return ?? err} in ${address.instance}:\n${stdout}${stderr}`,
  )
}

async function takeLog(address: InstanceAddress, path: string | undefined): Promise<string> {
  if (path === undefined) return ''
  const content = await call(address, 'GET', path)
  await call(address, 'DELETE', path)
  return content
}

/** Reads from the API without the client, whose start would cost a poll more than the request does. */
export async function queryProject(project: Omit<InstanceAddress, 'instance'>, path: string): Promise<unknown> {
  return JSON.parse(await call(project, 'GET', path)).metadata
}

async function call(
  { folder, project }: Omit<InstanceAddress, 'instance'>,
  method: string,
  path: string,
  body = '',
): Promise<string> {
  const socketPath = join(folder, 'lxd/unix.socket')
  const url = `${path}${path.includes('?') ? '&' : '?'}project=${project}`
  const sent = request({ socketPath, method, path: url, agent: false }).end(body)
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  const content = await text(response)
  if ((response.statusCode ?? 0) >= 400) throw new Error(`${method} ${path} failed: ${content.trim()}`)
  return content
}
