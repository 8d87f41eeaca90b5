import assert from 'node:assert/strict'
import { contextText, logInAsUser, scriptRuns, startBaked } from '../scenes.ts'
import type { MachineCase } from './case.ts'

/** The cloud-config that accompanies the context. Each run of its command appends a line. */
const CLOUD_CONFIG = `#cloud-config
# The image has no other, and cloud-init would call that an error.
locale: C.UTF-8
write_files:
  - path: /etc/written-by-cloud-init
    content: done
runcmd:
  - echo run >> /var/log/commands-of-cloud-init
`

/** Builds multipart user-data for both cloud-init and the agent. */
function multipart(cloudConfig: string, context: string): string {
  const part = (type: string, text: string) => `--both\nContent-Type: ${type}; charset="utf-8"\n\n${text}\n`
  const parts = part('text/cloud-config', cloudConfig) + part('text/x-amiconfig', context)
  return `Content-Type: multipart/mixed; boundary="both"\nMIME-Version: 1.0\n\n${parts}--both--\n`
}

/** Combines a cloud-config and a context on one machine. */
export const userData: MachineCase = {
  key: 'c',
  title: 'with a cloud-config and a context in the user-data, cloud-init and the agent each apply their part once',
  async run(site, report) {
    const userData = multipart(CLOUD_CONFIG, contextText())
    const machine = await startBaked(site, { name: 'c', seed: { instanceId: 'instance-c', userData } })
    await machine.console().expect(/User-data: .*applied/)
    await machine.console().pin()
    report('the user-data context is applied, and the machine can be paired')
    for (const boot of ['first', 'second']) {
      const shell = await logInAsUser(machine)
      await shell.run('cloud-init status')
      assert.equal(await shell.run('cat /etc/written-by-cloud-init'), 'done')
      assert.equal(await shell.run('grep -c run /var/log/commands-of-cloud-init'), '1')
      assert.equal(await scriptRuns(shell), 1)
      await shell.logOut()
      report(`after the ${boot} boot, each part has run exactly once`)
      if (boot === 'second') return
      await machine.shutDown()
      await machine.start()
      await machine.console().pin()
    }
  },
}
