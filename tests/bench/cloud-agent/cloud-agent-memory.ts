import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { EC2_KEY, EC2_TYPE, startEc2Server } from '../../clouds/fakes/ec2-server.ts'
import { PROJECT_ROOT, startProgram } from '../../program.ts'
import { type Person, signUp } from '../../running/account.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { processUsage } from '../process-usage.ts'

/** Memory use of an idle agent with one driver, and its limit. */
export interface AgentMemory {
  readonly name: string
  readonly rssMiB: number
  readonly limit: number
}

const IDLE_MS = 60_000

/** Measures the shipped agent's memory with the smallest and the largest driver. */
export async function agentMemory(report: (line: string) => void): Promise<readonly AgentMemory[]> {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'muster-agent-memory-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const ec2 = await startEc2Server()
  stack.defer(() => ec2.close())
  const owner = await signUp(coordinator.url)
  report('clouds: building the agent')
  const program = join(folder, 'muster-cloud-agent')
  copyFileSync((await cachedBuild({ name: 'muster-cloud-agent' })).file, program)
  const keys = join(folder, 'keys')
  writeFileSync(keys, `aws_access_key_id = ${EC2_KEY.id}\naws_secret_access_key = ${EC2_KEY.secret}\n`, { mode: 0o600 })
  const process = ['driver = process', '[process]', `agent_program = ${join(PROJECT_ROOT, 'bin/muster-agent')}`]
  const amazon = ['driver = ec2', '[ec2]', 'region = eu-west-1', `endpoint = ${ec2.url}`, `credentials = ${keys}`]
  const network = [`flavors = ${EC2_TYPE}`, 'subnet = subnet-1', 'security_groups = sg-1']
  const common = { program, folder, coordinatorUrl: coordinator.url, owner }
  report(`clouds: watching two idle agents for ${IDLE_MS / 1000} s each`)
  return [
    { name: 'process', rssMiB: await measure({ ...common, name: 'small', lines: process }), limit: 100 },
    { name: 'EC2', rssMiB: await measure({ ...common, name: 'large', lines: [...amazon, ...network] }), limit: 180 },
  ]
}

interface Measured {
  readonly program: string
  readonly folder: string
  readonly coordinatorUrl: string
  readonly owner: Person
  readonly name: string
  /** Configuration lines, starting with the driver's name. */
  readonly lines: readonly string[]
}

async function measure({ program, folder, coordinatorUrl, owner, name, lines }: Measured): Promise<number> {
  const config = join(folder, `${name}.conf`)
  const [driver = '', ...section] = lines
  const state = `state = ${join(folder, name)}`
  writeFileSync(config, [driver, state, 'listen = /ip4/127.0.0.1/tcp/0', ...section, ''].join('\n'))
  const { cloud, token } = await owner.api.clouds.create({ name })
  const args = ['enroll', '--coordinator', coordinatorUrl, '--config', config]
  const { code, stderr } = await startProgram(program, args, { stdin: `${token}\n` }).ended
  if (code !== 0) throw new Error(`the agent could not enroll:\n${stderr}`)
  const agent = startProgram(program, ['run', '--config', config])
  try {
    const catalog = () => owner.api.clouds.catalog(cloud.id).catch(() => undefined)
    await until('the catalog', catalog).catch((cause: unknown) => {
      throw new Error(`the agent reported no catalog:\n${agent.stderr()}`, { cause })
    })
    await systemClock.sleep(IDLE_MS)
    return processUsage(agent.pid).rssMiB
  } finally {
    await agent.stop()
  }
}
