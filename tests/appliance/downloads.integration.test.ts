import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { examineAppliance } from '@muster/coordinator/releases/examine.ts'
import { createTestApp } from '@muster/coordinator/test/test-app.ts'
import { packOva } from '@muster/packaging/appliance.ts'
import { writeChecksums } from '@muster/packaging/checksums.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { expect, onTestFinished, test } from 'vitest'

async function servingApp() {
  const folder = mkdtempSync(join(tmpdir(), 'muster-downloads-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const ova = join(folder, 'muster-appliance-1.0.0-x64.ova')
  writeFileSync(join(folder, 'disk.vmdk'), randomBytes(200_001))
  packOva(folder, ova)
  const { app } = await createTestApp({ applianceFolder: folder })
  const get = (file: string, headers = {}) => app.inject({ url: `/dist/appliance/${file}`, headers })
  return { folder, ova, app, get }
}

test('the OVA has the same disk, and the seed as a CD', async () => {
  const { folder, get } = await servingApp()
  const input = (await get('muster.ova')).rawPayload
  const extract = (name: string) => execFileSync('tar', ['-xO', name], { input })
  expect(extract('disk.vmdk').equals(readFileSync(join(folder, 'disk.vmdk')))).toBe(true)
  expect(extract('seed.iso').equals((await get('seed.iso')).rawPayload)).toBe(true)
  expect(String(extract('muster.ovf'))).toMatch(/\n +<File [^>]*"seed.iso"/)
})

test('a download resumes at any byte, and starts again if the seed has changed', async () => {
  const { folder, get } = await servingApp()
  const { rawPayload: whole, headers } = await get('muster.ova')
  const resume = (start: number) => get('muster.ova', { range: `bytes=${start}-`, 'if-range': headers.etag })
  for (const start of [1, 5000, 70_000, whole.length - 2000, whole.length - 1])
    expect((await resume(start)).rawPayload.equals(whole.subarray(start))).toBe(true)
  const { cert, key } = createSelfSignedCertificate('Campus')
  writeFileSync(join(folder, 'ca.pem'), key.reveal() + cert)
  const changed = await resume(1)
  expect(changed.statusCode).toBe(200)
  expect(changed.payload.match(/BEGIN [A-Z ]+/g)).toEqual(['BEGIN CERTIFICATE'])
})

test("the seed carries the operator's proxy, but never its password", async () => {
  const { folder, get } = await servingApp()
  writeFileSync(join(folder, 'proxy.env'), '# Campus\nhttps_proxy=http://proxy.example.org:3128\n')
  expect((await get('seed.iso')).payload).toContain("'https_proxy=http://proxy.example.org:3128' >>/etc/environment")
  writeFileSync(join(folder, 'proxy.env'), 'https_proxy=http://ada:sesame@proxy.example.org:3128\n')
  const refused = await get('seed.iso')
  expect([refused.statusCode >= 400, refused.payload.includes('sesame')]).toEqual([true, false])
})

test("the operator's proxy is the same, however its file was saved", async () => {
  const { folder, get } = await servingApp()
  const seedOf = async (content: string | Buffer) => {
    writeFileSync(join(folder, 'proxy.env'), content)
    return (await get('seed.iso')).payload
  }
  const clean = '# Zürich\nhttps_proxy=http://proxy.example.org:3128\nno_proxy=localhost\n'
  const windows = `\ufeff${clean.replaceAll('\n', '\r\n')}`
  const expected = await seedOf(clean)
  for (const content of [
    windows,
    Buffer.from(windows, 'utf16le'),
    clean.replaceAll('\n', ' \t\n\n  '),
    clean.trimEnd(),
  ])
    expect(await seedOf(content)).toBe(expected)
  expect(await seedOf(Buffer.from(clean, 'latin1'))).toContain('not UTF-8')
})

test('the newest version is served, and a half-copied OVA is not', async () => {
  const { folder, ova, app, get } = await servingApp()
  expect((await get('muster.qcow2')).statusCode).toBe(404)
  for (const version of ['1.9.0', '1.10.0'])
    writeFileSync(join(folder, `muster-appliance-${version}-x64.qcow2`), version)
  expect((await get('muster.qcow2')).payload).toBe('1.10.0')
  expect((await app.inject('/api/v2/releases')).json().appliance).toContainEqual({ format: 'qcow2', sizeBytes: 6 })
  for (const size of [statSync(ova).size - 512, 0]) {
    truncateSync(ova, size)
    expect((await get('muster.ova')).json()).toMatchObject({ code: 'release-broken' })
  }
})

test('doctor approves only images that match their checksums, with a usable authority', async () => {
  const { folder, ova } = await servingApp()
  expect(await examineAppliance(folder)).toMatchObject({ severity: 'warning' })
  await writeChecksums(folder, [ova])
  expect(await examineAppliance(folder)).toMatchObject({ severity: 'ok' })
  writeFileSync(join(folder, 'muster-appliance-1.0.0-x64.qcow2'), 'half')
  expect((await examineAppliance(folder)).detail).toContain('.qcow2 does not match')
  writeFileSync(join(folder, 'ca.pem'), Uint8Array.of(0x30, 0x82))
  expect((await examineAppliance(folder)).detail).toContain('ca.pem')
})
