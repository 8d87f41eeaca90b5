import { describe, expect, it } from 'vitest'
import { DISTRIBUTION_IDS } from '../../src/distributions/distribution.ts'
import { addressOf } from '../../src/resources/resource.ts'
import { factsOf } from '../example-facts.ts'
import { planText } from './plan-text.ts'

const SECTIONS = {
  slurm: 'role=worker\nhead=10.0.0.9\nmunge_key=0123456789abcdef',
  condor: 'head=10.0.0.9\nsecret=0123456789abcdef',
  squid: 'cache_dir=/srv/squid',
  cvmfs: 'repositories=sft\ncache_dir=/srv/cvmfs',
  apptainer: '',
}
type Name = keyof typeof SECTIONS

function contextOf(...names: Name[]): string {
  return `[amiconfig]\nplugins=${names.join(' ')}\n${names.map((name) => `[${name}]\n${SECTIONS[name]}\n`).join('')}`
}

const ALL = contextOf('slurm', 'condor', 'squid', 'cvmfs', 'apptainer')

describe.each(DISTRIBUTION_IDS)('all plugins together on %s', (id) => {
  const planned = planText(ALL, { ...factsOf(id), accounts: ['root'] })

  it('only warn about the software that the distribution lacks', () => {
    const lacking = /-(22.04|26.04|10)$/.test(id) ? 'Slurm' : undefined
    const messages = planned.diagnostics.filter(({ code }) => code !== 'account-missing').map(({ message }) => message)
    expect(messages).toEqual(lacking === undefined ? [] : [expect.stringContaining(`cannot install ${lacking} on`)])
  })

  it('only depend on earlier resources, and configure nothing without its package', () => {
    const seen = new Set<string>()
    for (const resource of planned.resources) {
      for (const address of resource.needs ?? []) expect(seen, addressOf(resource)).toContain(address)
      seen.add(addressOf(resource))
    }
    for (const name of ['condor', 'squid', 'cvmfs']) {
      const own = planned.resources.filter((one) => 'path' in one && one.path.startsWith(`/etc/${name}/`))
      expect(own).not.toEqual([])
      for (const { needs } of own) expect(needs).toContain(`package:${name}`)
    }
  })

  it('leave an image with its own builds alone, and add only signed repositories', () => {
    for (const { providedBy } of planned.of('package')) expect(providedBy).toBeDefined()
    for (const { isOnDemand, source } of planned.of('repository')) {
      expect(isOnDemand).toBe(true)
      if (source.type !== 'predefined' && source.key.form !== 'inline')
        expect(source.key).toMatchObject({ url: expect.stringMatching(/^https:/) })
    }
  })
})

describe('on AlmaLinux', () => {
  const planned = planText(ALL, factsOf('almalinux-9'))

  it("Slurm comes from EPEL, and gets an account with the ID that Debian's packages use", () => {
    expect(planned.of('package').find(({ name }) => name === 'slurm-slurmd')?.needs).toEqual([
      'repository:crb',
      'repository:epel',
    ])
    expect(planned.of('user')).toMatchObject([{ name: 'slurm', uid: 64030, isSystem: true, whenPresent: 'keep' }])
    expect(planText(ALL, factsOf('ubuntu-24.04')).of('user')).toEqual([])
  })

  it('caches in other folders get the labels of the default ones', () => {
    const subs = '/etc/selinux/targeted/contexts/files/file_contexts.subs'
    expect(planned.file(subs, '/web /var/www\n')).toBe(
      '/web /var/www\n/srv/cvmfs /var/lib/cvmfs\n/srv/squid /var/spool/squid\n',
    )
    expect(planText(ALL, factsOf('debian-12')).file(subs)).toBeUndefined()
  })

  it("the daemons' ports are opened", () => {
    expect(planned.of('port').map(addressOf)).toEqual(['port:3128', 'port:9618', 'port:6818', 'port:60001-63000'])
  })
})

describe('where software cannot be installed', () => {
  it("the plan does not install Ubuntu 22.04's Slurm, points at the section and suggests a way", () => {
    const planned = planText(contextOf('slurm'), factsOf('ubuntu-22.04'))
    expect(planned.of('package')).toEqual([])
    expect(planned.diagnostics).toMatchObject([
      {
        message: expect.stringContaining('clusters are not supported'),
        hint: expect.stringContaining('debian-13'),
        span: { start: { line: 3 } },
      },
    ])
    expect(planned.file('/etc/slurm/slurm.conf')).toBeDefined()
  })

  it('an unknown distribution gets no packages', () => {
    const planned = planText(ALL, { os: { id: 'arch', version: '', name: 'Arch Linux' } })
    expect(planned.of('package')).toEqual([])
    expect(planned.codes).toEqual(Array(5).fill('warning:software-unavailable'))
    expect(planned.diagnostics[0]?.message).toContain('on Arch Linux: it is not a supported distribution')
  })

  it.each([
    [{ id: 'linuxmint', version: '22', name: 'Mint', like: ['ubuntu'] }, 'proxy'],
    [{ id: 'almalinux', version: '11.0', name: 'AlmaLinux 11' }, 'squid'],
  ])('%j still gets what its whole family has', (os, user) => {
    const planned = planText(ALL, { os })
    expect(planned.of('package').map(({ name }) => name)).toEqual(['squid'])
    expect(planned.of('directory').find(({ path }) => path === '/srv/squid')?.owner.user).toBe(user)
  })
})
