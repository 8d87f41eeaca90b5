import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { startingIn } from '../../rig/forward-port.ts'
import { installS3Server, prepareS3Server, S3_PORT } from '../../trees/s3-server.ts'
import { editLab, eventually, finishJobs, type Lab, ssh, up } from './lab.ts'

const KEYS = { accessKey: 'ACCESSKEY4711', secretKey: 'secret/key+4711' }
const SECRETS = { 'access-key': KEYS.accessKey, 'secret-key': KEYS.secretKey, password: 'password-4711' }
const BACKUP = ['services', 0, 'volumes', 0, 'backup']

/** The home is backed up with the secrets that `up` passes on, and `volume restore` brings a file back. */
export async function restoreBackup(lab: Lab): Promise<void> {
  const { ada, emmy, site } = lab
  await using stack = new AsyncDisposableStack()
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'muster-s3-')))
  installS3Server(path)
  const server = startingIn(site.control.namespace)(...prepareS3Server(path, KEYS)(site.control.address))
  stack.defer(async () => void (await server.stop('SIGKILL')))

  // A result that is newer than the backup would be lost.
  await finishJobs(lab)
  await ssh(emmy, 'echo chapter one >thesis')
  editLab(lab, BACKUP, { repository: `http://${site.control.address}:${S3_PORT}/backups/lab-home` })
  for (const [name, value] of Object.entries(SECRETS)) writeFileSync(join(ada.home, name), value, { mode: 0o644 })
  const options = Object.keys(SECRETS).map((name) => `--secret-file backup-${name}=${name}`)
  await up(lab, options.join(' '))
  await ssh(ada, 'sudo muster-backup home now')
  await eventually(async () => expect(await ada.run('muster status --json')).toContain('backed up at'))

  await ssh(emmy, 'echo oops >thesis')
  const { replacedFolder } = JSON.parse(await ada.run('muster volume restore lab home --yes --json'))
  expect(await ssh(emmy, 'stat -c %U thesis; cat thesis')).toBe('emmy\nchapter one')
  expect(await ssh(ada, `sudo cat ${replacedFolder}/home/emmy/thesis`)).toBe('oops')
  editLab(lab, BACKUP, undefined)
  await up(lab)
}
