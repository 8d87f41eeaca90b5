import { lstat, readFile, readlink } from 'node:fs/promises'
import { join } from 'node:path'

/** A described check and its result. */
export interface Check {
  readonly claim: string
  readonly passed: boolean
}

/** Checks that `alice-desktop.context` was applied to a tree (the account, its password, the settings, the desktop). */
export async function checkAliceTree(root: string): Promise<readonly Check[]> {
  const read = (path: string) => readFile(join(root, path), 'utf8').catch(() => '')
  const [passwd, shadow, site, repositories] = await Promise.all([
    read('etc/passwd'),
    read('etc/shadow'),
    read('etc/cernvm/site.conf'),
    read('etc/cvmfs/default.local'),
  ])
  const target = await readlink(join(root, 'etc/systemd/system/default.target')).catch(() => '')
  const home = await lstat(join(root, 'home/alice')).catch(() => undefined)
  return [
    {
      claim: 'account alice exists, with bash',
      passed: /^alice:x:\d+:\d+:[^:]*:\/home\/alice:\/bin\/bash$/m.test(passwd),
    },
    { claim: 'its password is stored as a salted SHA-512 hash', passed: /^alice:\$6\$/m.test(shadow) },
    { claim: 'its home directory exists', passed: home?.isDirectory() === true },
    { claim: '/etc/cernvm/site.conf sets the organization', passed: /^CERNVM_ORGANISATION=ALICE$/m.test(site) },
    { claim: '/etc/cernvm/site.conf sets the shell', passed: /^CERNVM_USER_SHELL=\/bin\/bash$/m.test(site) },
    {
      claim: '/etc/cvmfs/default.local lists the repositories',
      passed: repositories.includes('alice,alice-ocdb,sft,grid'),
    },
    { claim: 'the machine boots to the graphical target', passed: target.endsWith('graphical.target') },
  ]
}
