import { execFileSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { planText } from './plan-text.ts'

const SELECT = '[amiconfig]\nplugins=cvmfs\n'
/**
 * The site configuration file and the settings used here, as documented at https://cvmfs.readthedocs.io: "Client
 * Configuration" and the appendix "Client parameters", version 2.11 and newer.
 */
const CONFIG = '/etc/cvmfs/default.local'
const DOCUMENTED = [
  'CVMFS_CACHE_BASE',
  'CVMFS_CLIENT_PROFILE',
  'CVMFS_HTTP_PROXY',
  'CVMFS_QUOTA_LIMIT',
  'CVMFS_REPOSITORIES',
  'CVMFS_STRICT_MOUNT',
]

/** The settings as the client reads them, which is through `/bin/sh`. */
function settingsIn(text: string): Readonly<Record<string, string>> {
  const names = Array.from(text.matchAll(/^(\w+)=/gm), ([, name = '']) => name)
  expect(DOCUMENTED).toEqual(expect.arrayContaining(names))
  const print = names.map((name) => `printf '%s\\n' "$${name}"`).join('\n')
  const values = execFileSync('/bin/sh', ['-eu'], { input: `${text}\n${print}\n`, encoding: 'utf8' }).split('\n')
  return Object.fromEntries(names.map((name, index) => [name, values[index] ?? '']))
}

describe('cvmfs', () => {
  it('has defaults that suit a single machine', () => {
    const planned = planText(SELECT)
    expect(planned.codes).toEqual([])
    expect(settingsIn(planned.file(CONFIG) ?? '')).toEqual({ CVMFS_CLIENT_PROFILE: 'single' })
  })

  it('writes the settings where the client reads them', () => {
    const planned = planText(`${SELECT}[cvmfs]
repositories=atlas, sft.cern.ch
unlisted=off
proxy=http://a.example.org:3128|http://b.example.org:3128;DIRECT
cache_dir=/scratch/cvmfs
cache_size=20000
`)
    expect(planned.codes).toEqual([])
    expect(settingsIn(planned.file(CONFIG) ?? '')).toEqual({
      CVMFS_REPOSITORIES: 'atlas,sft.cern.ch',
      CVMFS_STRICT_MOUNT: 'yes',
      CVMFS_HTTP_PROXY: 'http://a.example.org:3128|http://b.example.org:3128;DIRECT',
      CVMFS_CACHE_BASE: '/scratch/cvmfs',
      CVMFS_QUOTA_LIMIT: '20000',
    })
  })

  it('leaves other settings alone, except a profile that would override the proxy', () => {
    const planned = planText(`${SELECT}[cvmfs]\nproxy=http://a.example.org:3128\n`)
    const before = 'CVMFS_CLIENT_PROFILE=single\nCVMFS_TIMEOUT=7\n'
    expect(planned.file(CONFIG, before)).toBe('CVMFS_TIMEOUT=7\nCVMFS_HTTP_PROXY=http://a.example.org:3128\n')
  })

  it("runs the client's setup, and remounts when something has changed", () => {
    const planned = planText(`${SELECT}[cvmfs]\nextra_repositories=repo.example.org|s1.example.org|a2V5\n`)
    expect(planned.file('/etc/cvmfs/keys/repo.example.org.pub')).toBe('key\n')
    const config = '/etc/cvmfs/config.d/repo.example.org.conf'
    expect(planned.file(config)).toContain('CVMFS_SERVER_URL=http://s1.example.org/cvmfs/repo.example.org\n')
    expect(planned.of('command').map(({ argv }) => argv)).toEqual([['cvmfs_config', 'setup', 'nostart']])
    const [service] = planned.of('service')
    expect(service).toMatchObject({ unit: 'autofs', restartOn: expect.arrayContaining([CONFIG, config]) })
  })

  it.each([
    ['a proxy without its scheme', 'proxy=http://a:3128|b.example.org:3128', 4, 21],
    ['a proxy with a password', 'proxy=http://me:direct@b.example.org:3128', 4, 7],
    ['a proxy in other words', 'proxy=direct', 4, 7],
    ['a repository that is a path', 'repositories=atlas,../x', 4, 20],
    ['a cache in a strange place', 'cache_dir=../x', 4, 11],
    ['a cache that holds nothing', 'cache_size=10', 4, 12],
    ['no repository at all', 'unlisted=off', 4, 10],
  ])('refuses %s, and points at it', (_name, line, atLine, column) => {
    const planned = planText(`${SELECT}[cvmfs]\n${line}\n`)
    expect(planned.codes).toEqual(['error:invalid-value'])
    expect(planned.diagnostics[0]?.span.start).toMatchObject({ line: atLine, column })
    expect(planned.file(CONFIG) ?? '').not.toMatch(/b\.example|direct|\.\.\/x|QUOTA|STRICT/)
  })
})
