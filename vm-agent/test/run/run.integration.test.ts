import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { refuseJournal } from '../../src/console/journal-guard.ts'
import { savePairingRecord } from '../../src/machine/pairing-record.ts'
import { BARE_ENVIRONMENT, ENDS_WITH_TEST, LAUNCHER } from '../agent-program.ts'

interface Agent {
  readonly child: ChildProcess
  readonly printed: { out: string; err: string }
  readonly ended: Promise<number | null>
}

let root: string
let stateDir: string
const agents: Agent[] = []
const servers: Server[] = []

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'muster-run-'))
  stateDir = join(root, 'var/lib/muster')
})

afterEach(async () => {
  for (const { child, ended } of agents.splice(0)) {
    child.kill('SIGKILL')
    await ended
  }
  for (const server of servers.splice(0)) server.close()
  await rm(root, { recursive: true, force: true })
})

function startAgent(...args: readonly string[]): Agent {
  const [program = '', ...rest] = [...ENDS_WITH_TEST, LAUNCHER, ...args]
  const child = spawn(program, rest, { stdio: ['ignore', 'pipe', 'pipe'], env: BARE_ENVIRONMENT })
  const printed = { out: '', err: '' }
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed.out += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    printed.err += text
  })
  const ended = once(child, 'close').then(([code]) => code as number | null)
  const agent = { child, printed, ended }
  agents.push(agent)
  return agent
}

/** An HTTP server that is not a coordinator. */
async function startStranger(): Promise<string> {
  const server = createServer((_, reply) => reply.end('hello'))
  servers.push(server)
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const patient = { timeout: 30_000 }

describe('muster-agent run', () => {
  test('without a coordinator fails with a configuration error that explains how to set one', async () => {
    const config = join(root, 'agent.conf')
    await writeFile(config, '')
    const { ended, printed } = startAgent('run', '--config', config, '--root', root)
    expect(await ended).toBe(78)
    expect(printed.err).toContain('coordinator = https://')
  })

  test('prints problems on its console, and exits with 0 when stopped', async () => {
    const url = await startStranger()
    const agent = startAgent('run', '--coordinator', url, '--root', root)
    await expect.poll(() => agent.printed.out, patient).toContain('is not a Muster coordinator')
    agent.child.kill('SIGTERM')
    expect(await agent.ended).toBe(0)
    expect(agent.printed.out).toContain('The agent has stopped')
    for (const line of agent.printed.err.trim().split('\n')) expect(JSON.parse(line)).toHaveProperty('msg')
  })

  test('accepts a console path and leaves standard output alone', async () => {
    const path = join(root, 'console')
    const agent = startAgent('run', '--coordinator', await startStranger(), '--root', root, '--console', path)
    await expect.poll(() => readFile(path, 'utf8').catch(() => ''), patient).toContain('Muster on')
    agent.child.kill('SIGTERM')
    await agent.ended
    expect(agent.printed.out).toBe('')
  })

  test('rejects a corrupt pairing with a next step, before anything is shown', async () => {
    await mkdir(stateDir, { recursive: true })
    await writeFile(join(stateDir, 'machine.json'), '{')
    const { ended, printed } = startAgent('run', '--coordinator', 'http://127.0.0.1:9', '--root', root)
    expect(await ended).toBe(78)
    expect(printed.err).toMatch(/machine\.json is damaged[\s\S]*pair the machine again/)
    expect(printed.out).toBe('')
  })
})

describe('two agents on one state directory', () => {
  const start = (url: string) => startAgent('run', '--coordinator', url, '--root', root)
  const isUp = (agent: Agent) => expect.poll(() => agent.printed.out, patient).toContain('Muster on')

  test('do not conflict: the second names the lock holder and exits with 75, and the first keeps running', async () => {
    const url = await startStranger()
    const first = start(url)
    await isUp(first)
    const second = start(url)
    expect(await second.ended).toBe(75)
    expect(second.printed.err).toContain(
      `another agent is already using ${stateDir}: process ${first.child.pid} (muster-agent run)`,
    )
    expect(second.printed.err).toContain('--state DIR')
    expect(second.printed.out).toBe('')
    const status = startAgent('status', '--root', root)
    expect(await status.ended).toBe(0)
    expect(status.printed.out).toMatch(new RegExp(`^agent: +running as process ${first.child.pid}$`, 'm'))
    first.child.kill('SIGTERM')
    expect(await first.ended).toBe(0)
    const after = startAgent('status', '--root', root, '--json')
    expect(await after.ended).toBe(0)
    expect(JSON.parse(after.printed.out)).toMatchObject({ agentPid: null })
  })

  test('a killed agent releases the directory immediately', async () => {
    const url = await startStranger()
    const first = start(url)
    await isUp(first)
    first.child.kill('SIGKILL')
    await first.ended
    await isUp(start(url))
  })
})

describe('a console that is the journal', () => {
  test('is rejected, because the PIN must not be stored there', async () => {
    const file = await open(join(root, 'journal'), 'w')
    try {
      const { dev, ino } = await file.stat()
      expect(() => refuseJournal(`${dev}:${ino}`, file.fd)).toThrow(/would expose the PIN/)
      expect(() => refuseJournal(`${dev}:${ino + 1}`, file.fd)).not.toThrow()
      expect(() => refuseJournal(undefined, file.fd)).not.toThrow()
    } finally {
      await file.close()
    }
  })
})

describe('muster-agent pair', () => {
  const record = {
    coordinatorUrl: 'https://muster.example.org',
    machineId: 'mch_01jd0000000000000000000000',
    machineToken: 'msm_x',
    owner: { accountId: 'acc_01jd0000000000000000000000', login: 'alice' },
    pairedAt: 0,
  }

  test('requires confirmation before it ends a pairing', async () => {
    await savePairingRecord(stateDir, record)
    const { ended, printed } = startAgent('pair', '--root', root)
    expect(await ended).toBe(1)
    expect(printed.err).toMatch(/belongs to alice[\s\S]*pair --yes/)
    expect(await readdir(stateDir)).toEqual(['machine.json'])
  })

  test('ends the pairing when confirmed and explains what happens next, even if the agent is stopped', async () => {
    await savePairingRecord(stateDir, record)
    const { ended, printed } = startAgent('pair', '--root', root, '--yes')
    expect(await ended).toBe(0)
    expect(printed.out).toMatch(/no longer belongs to alice[\s\S]*new PIN/)
    expect(await readdir(stateDir)).toEqual([])
  })

  test('keeps the owner with --add, which requires a running agent', async () => {
    const nobody = startAgent('pair', '--root', root, '--add')
    expect(await nobody.ended).toBe(1)
    expect(nobody.printed.err).toContain('has no owner yet')

    await savePairingRecord(stateDir, record)
    const { ended, printed } = startAgent('pair', '--root', root, '--add')
    expect(await ended).toBe(69)
    expect(printed.err).toMatch(/the agent is not running on this machine[\s\S]*systemctl start muster-agent/)
    expect(await readdir(stateDir)).toEqual(['machine.json'])
  })

  test('repairs a corrupt pairing when confirmed', async () => {
    await mkdir(stateDir, { recursive: true })
    await writeFile(join(stateDir, 'machine.json'), '{')
    expect(await startAgent('pair', '--root', root).ended).toBe(1)
    expect(await startAgent('pair', '--root', root, '--yes').ended).toBe(0)
    expect(await readdir(stateDir)).toEqual([])
  })
})
