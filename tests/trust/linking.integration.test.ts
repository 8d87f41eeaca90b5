import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { startFakeAgent } from '../cli/harness/fake-cloud-agent.ts'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { signUp } from '../running/account.ts'

const definitionOf = (context: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable, min: 1, max: 5${context} }]
clouds: [{ agent: here }]
`

/** An owner deploys a cluster from her laptop, and then links her desktop. */
async function start() {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const { url } = stack.adopt(await startCoordinatorHere(), (coordinator) => coordinator.stop())
  const { api } = await signUp(url)
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  await api.contexts.create({ name: 'worker', description: '', note: '', format: 'plain', body: '[cernvm]\n' })
  const device = () => {
    const cli = stack.use(createCommandLine(url))
    const muster = async (...args: readonly string[]) => {
      const ended = await cli.run(['--json', ...args], { env: { MUSTER_TOKEN: token } })
      expect(ended.code, ended.stderr).toBe(0)
      return JSON.parse(ended.stdout)
    }
    const deploy = (context = '') => muster('up', cli.file('farm.yaml', definitionOf(context)), '--yes')
    return { muster, deploy }
  }
  const [laptop, desktop] = [device(), device()]
  const agent = stack.use(await startFakeAgent(url, (await laptop.muster('cloud', 'add', 'here')).token))
  await laptop.deploy()
  await laptop.muster('device', 'link', (await desktop.muster('device', 'link')).link, '--yes')
  return { desktop, agent }
}

test('a device that is linked later can change the contexts of a running cluster, and keeps its secrets', {
  tags: ['slow'],
}, async () => {
  const { desktop, agent } = await start()
  await desktop.deploy(', context: worker')
  expect(agent.bundles.at(-1)).toMatchObject({ contexts: [{ reference: 'worker@1' }], seed: agent.bundles[0]?.seed })
})
