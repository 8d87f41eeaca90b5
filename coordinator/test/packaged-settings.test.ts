import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readConfig } from '../src/config.ts'

const SETTINGS = join(import.meta.dirname, '../../packaging/files/muster-coordinator/etc/muster/coordinator.ini')

test('the packaged settings are valid, including the commented-out ones', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-settings-'))
  try {
    const config = join(folder, 'coordinator.ini')
    writeFileSync(config, readFileSync(SETTINGS, 'utf8').replace(/^;(?=[a-z])/gm, ''))
    const facts = {
      databaseUrl: undefined,
      meshKeyFile: undefined,
      isRoot: true,
      folder,
      builtPages: '',
      readyTexts: '',
    }
    expect(await readConfig({ config }, facts)).toMatchObject({
      store: { kind: 'sqlite', folder: '/var/lib/muster-coordinator' },
      publicUrl: 'https://muster.example.org',
      trustedProxies: ['127.0.0.1'],
      releases: { folder: '/usr/share/muster-coordinator/releases' },
    })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
