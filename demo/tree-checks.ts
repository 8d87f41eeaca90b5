import { lstat, readFile, readlink } from 'node:fs/promises'
import { join } from 'node:path'

/** Something that holds or not, in words. */
export interface Check {
  readonly claim: string
  readonly holds: boolean
}

/** Checks that `alice-desktop.context` was applied to a tree (the account, its password, the settings, the desktop). */
export async function checkAliceTree(root: string, canRunScripts: boolean): Promise<readonly Check[]> {
  const read = (path: string) => readFile(join(root, path), 'utf8').catch(() => '')
  const [passwd, shadow, site, repositories] = await Promise.all([
    read('etc/passwd'),
    read('etc/shadow'),
    read('etc/cernvm/site.conf'),
    read('etc/cvmfs/default.local'),
  ])
  const target = await readlink(join(root, 'etc/systemd/system/default.target')).catch(() => '')
  const home = await lstat(join(root, 'home/alice')).catch(() => undefined)
  const checks: Check[] = [
    {
      claim: 'account alice exists, with bash',
      holds: /^alice:x:\d+:\d+:[^:]*:\/home\/alice:\/bin\/bash$/m.test(passwd),
    },
    { claim: 'its password is stored as a salted SHA-512 hash', holds: /^alice:\$6\$/m.test(shadow) },
    { claim: 'its home directory is there', holds: home?.isDirectory() === true },
    { claim: '/etc/cernvm/site.conf names the organisation', holds: /^CERNVM_ORGANISATION=ALICE$/m.test(site) },
    { claim: '/etc/cernvm/site.conf keeps the shell', holds: /^CERNVM_USER_SHELL=\/bin\/bash$/m.test(site) },
    {
      claim: '/etc/cvmfs/default.local lists the repositories',
      holds: repositories.includes('alice,alice-ocdb,sft,grid'),
    },
    { claim: 'the machine boots to the graphical target', holds: target.endsWith('graphical.target') },
  ]
  if (canRunScripts) {
    const profile = await read('etc/profile.d/alice.sh')
    checks.push({
      claim: 'the script has put alienv on the search path',
      holds: profile.includes('/alice.cern.ch/bin'),
    })
  }
  return checks
}
