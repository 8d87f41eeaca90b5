import { describe, expect, it } from 'vitest'
import type { DistributionId } from '../../src/distributions/distribution.ts'
import { factsOf } from '../example-facts.ts'
import { planText } from './plan-text.ts'

function namesOf(text: string, id: DistributionId = 'debian-12'): readonly string[] {
  return planText(text, factsOf(id))
    .of('package')
    .map(({ name }) => name)
}

describe('[packages]', () => {
  it('adds the lists that match the machine', () => {
    const text =
      '[packages]\ninstall=git, g++\ninstall.apt=a\ninstall.dnf=d\ninstall.ubuntu=u\ninstall.ubuntu-22.04=j\ninstall.rocky-9=r\n'
    expect(planText(text).codes).toEqual([])
    expect(namesOf(text)).toEqual(['git', 'g++', 'a'])
    expect(namesOf(text, 'ubuntu-22.04')).toEqual(['git', 'g++', 'a', 'u', 'j'])
    expect(namesOf(text, 'rocky-9')).toEqual(['git', 'g++', 'd', 'r'])
    expect(planText('[packages]\ninstall=a\ninstall.debain=b\n').codes).toEqual(['warning:unknown-key'])
  })

  it("pins a version, also of a plugin's package", () => {
    const planned = planText('[amiconfig]\nplugins=squid\n[packages]\ninstall=squid=1:6.13-2~x, libc6:i386\n')
    expect(planned.codes).toEqual([])
    expect(planned.of('package')).toMatchObject([{ name: 'squid', version: '1:6.13-2~x' }, { name: 'libc6:i386' }])
  })

  it.each(['-oAPT::X=1', 'openssh-server-', 'a=1-', './a.deb', 'a.rpm', 'https://x/a', '$(id)', '?essential', 'a='])(
    'leaves out %s and keeps the rest',
    (name) => {
      const text = `[packages]\ninstall=git,${name}\n`
      expect(planText(text).codes).toEqual(['error:invalid-value'])
      expect(namesOf(text)).toEqual(['git'])
    },
  )

  it("installs a plugin's software without configuring it", () => {
    const planned = planText('[packages]\nsoftware=condor,condr\n', factsOf('ubuntu-24.04'))
    expect(planned.resources.filter(({ origin }) => origin.plugin !== 'cernvm')).toMatchObject([
      { kind: 'repository', name: 'htcondor' },
      { kind: 'package', name: 'condor' },
    ])
    expect(planned.diagnostics).toMatchObject([{ hint: expect.stringContaining('condor') }])
  })

  it('can supply software for which the distribution has no source', () => {
    const planned = planText('[amiconfig]\nplugins=apptainer\n[packages]\ninstall=apptainer\n')
    expect(planned.codes).toEqual([])
    expect(planned.of('edit').find(({ origin }) => origin.plugin === 'apptainer')?.needs).toEqual(['package:apptainer'])
  })
})

describe('[repositories]', () => {
  const FINGERPRINT = 'ab'.repeat(20)
  const URL = '[repositories]\nown.url=https://example.org/$distribution\n'
  const SIGNED = `${URL}own.key=https://example.org/$distribution/gpg\nown.packages=tool\n`

  it("is written for the machine's package manager, before the packages that need it", () => {
    const planned = planText(`${SIGNED}own.fingerprint=${FINGERPRINT}\n`, factsOf('ubuntu-24.04'))
    expect(planned.codes).toEqual([])
    const key = { form: 'url', url: 'https://example.org/ubuntu/gpg', fingerprints: [FINGERPRINT.toUpperCase()] }
    expect(planned.resources.slice(0, 2)).toMatchObject([
      { source: { type: 'apt', url: 'https://example.org/ubuntu', suite: 'noble', components: ['main'], key } },
      { name: 'tool', needs: ['repository:own'] },
    ])
    expect(planText(SIGNED, factsOf('rocky-9')).of('repository')).toMatchObject([{ source: { type: 'dnf' } }])
    expect(planText(`${SIGNED}own.suite=./\n`).of('repository')).toMatchObject([{ source: { components: [] } }])
    expect(namesOf(`${SIGNED}own.for=dnf,debian-13\n`)).toEqual([])
  })

  it('takes a key from the text or from the machine', () => {
    const armored = '-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nabc\n-----END PGP PUBLIC KEY BLOCK-----\n'
    const keyOf = (value: string) => planText(`${URL}own.key=${value}\n`).of('repository')
    expect(keyOf(btoa(armored))).toMatchObject([{ source: { key: { form: 'inline', armored } } }])
    expect(keyOf('file:///etc/k.gpg')).toMatchObject([{ source: { key: { form: 'installed', path: '/etc/k.gpg' } } }])
  })

  it('warns about the explicit opt-out from signatures', () => {
    const planned = planText(`${URL}own.unsigned=on\n`)
    expect(planned.diagnostics).toMatchObject([{ severity: 'warning', message: expect.stringContaining('not signed') }])
    expect(planned.of('repository')).toMatchObject([{ source: { key: { form: 'unsigned' } } }])
  })

  it.each([
    ['no key', `${URL}own.packages=tool`],
    ['a mistyped opt-out', `${URL}own.unsigned=maybe`],
    ['a key without HTTPS', `${URL}own.key=http://example.org/gpg`],
    ['an invalid key beside the opt-out', `${URL}own.key=nonsense\nown.unsigned=on`],
    ['a short fingerprint', `${SIGNED}own.fingerprint=0EBFCD88`],
    ['a fingerprint without a value', `${SIGNED}own.fingerprint={{parameter.missing}}`],
    ['a fingerprint that nothing checks', `${URL}own.key=/k.gpg\nown.fingerprint=${FINGERPRINT}`],
    ['an unknown distribution', `${SIGNED}own.for=debain`],
    ['options in the suite', `${SIGNED}own.suite=x [trusted=yes]`],
    ['options in the URL', SIGNED.replace('=https', '=[trusted=yes] https')],
    ['no URL', '[repositories]\nown.key=/k.gpg\nown.packages=tool'],
  ])('leaves out a repository with %s, and keeps the others', (_name, text) => {
    const planned = planText(`${text}\nother.url=https://example.org/\nother.key=/k.gpg\n`)
    expect(planned.codes.join()).toContain('error:')
    expect(planned.of('repository').map(({ name }) => name)).toEqual(['other'])
    expect(planned.of('package')).toEqual([])
  })

  it("replaces a plugin's repository with a mirror", () => {
    const planned = planText(`[amiconfig]\nplugins=cvmfs\n${SIGNED.replaceAll('own.', 'cernvm.')}`)
    expect(planned.codes).toEqual([])
    expect(planned.of('repository')).toMatchObject([{ name: 'cernvm', source: { url: 'https://example.org/debian' } }])
  })

  it('enables EPEL and disabled repositories only where there is dnf', () => {
    const text = '[amiconfig]\nplugins=apptainer\n[repositories]\nenable=epel,highavailability\n'
    const planned = planText(text, factsOf('almalinux-9'))
    expect(planned.codes).toEqual([])
    expect(planned.of('repository').map(({ name, isOnDemand }) => [name, isOnDemand])).toEqual(
      ['crb', 'epel', 'highavailability'].map((name) => [name, undefined]),
    )
    expect(planText(text).of('repository')).toEqual([])
  })

  it('asks for the suite on a release whose name it does not know', () => {
    const os = { id: 'ubuntu', version: '28.04', name: 'Ubuntu 28.04' }
    expect(planText(SIGNED, { os }).diagnostics).toMatchObject([{ hint: expect.stringContaining('own.suite') }])
    expect(planText(`${SIGNED}own.suite=resolute\n`, { os }).codes).toEqual([])
  })
})
