import assert from 'node:assert/strict'
import { until } from '../../until.ts'
import { logIn } from '../log-in.ts'
import { contextText, listed, publish, startBaked, USER } from '../scenes.ts'
import { CONSOLE_LIMIT_MS } from '../serial-console.ts'
import type { Site } from '../site.ts'
import type { MachineCase } from './case.ts'

/** The last step of the apply. It runs until the power is cut. */
const ENDLESS = `getent passwd ${USER.name} > /dev/console
echo 'the script has begun' > /dev/console
sync
sleep infinity`

/** A user for inspecting the machine. cloud-init creates it, because the context's user must be rolled back. */
const WITNESS = { name: 'witness', password: 'sawItAll' } as const
const CLOUD_CONFIG = `#cloud-config
users:
  - name: ${WITNESS.name}
    plain_text_passwd: ${WITNESS.password}
    lock_passwd: false
    shell: /bin/bash
`

/** Cuts the power while a context is being applied. */
export const powerCut: MachineCase = {
  key: 'e',
  title: 'after a power cut during an apply, the next boot rolls it back and reports the rollback',
  async run(site, report) {
    await publish(site, 'case-e', contextText(ENDLESS))
    const machine = await startBaked(site, { name: 'e', seed: { instanceId: 'instance-e', userData: CLOUD_CONFIG } })
    const pin = await machine.console().pin()
    // The machine never responds, so the command would fail after a minute.
    site.muster(['pair', pin, '--context', 'case-e', '--yes']).catch(() => undefined)
    await machine.console().expect(/physicist:[\s\S]*the script has begun/)
    await machine.cutPower()
    report('power cut after the user was created, while the script was running')

    await machine.start()
    await machine.console().expect(/An interrupted apply was rolled back[\s\S]*This machine belongs to alice/)
    report('the next boot reports the rollback')
    await until('the owner to see it', () => isTakenBack(site), { timeoutMs: CONSOLE_LIMIT_MS })
    report("the owner's machine list shows the rollback")
    const shell = await logIn(machine.console(), WITNESS.name, WITNESS.password)
    await shell.run('cloud-init status --wait || true')
    assert.equal(await shell.run(`getent passwd ${USER.name} || echo none`), 'none')
  },
}

/** Checks for the specific failure, because other machines in the site may have failed for other reasons. */
async function isTakenBack(site: Site): Promise<true | undefined> {
  const states = (await listed(site)).map(({ status }) => status)
  const isThere = states.some(
    ({ state, lastApply }) =>
      state === 'failed' && lastApply?.outcome === 'rolled-back' && lastApply.errorCode === 'interrupted',
  )
  return isThere ? true : undefined
}
