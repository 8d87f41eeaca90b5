import { expect, test } from 'vitest'
import { LIBRARY, libraryPath, readLibrary } from './library.ts'
import { runMuster } from './program.ts'

test('every library context validates without warnings', async () => {
  const { code, stdout } = await runMuster('muster', ['context', 'validate', '--json', ...LIBRARY.map(libraryPath)])
  const { files } = JSON.parse(stdout) as { readonly files: readonly { readonly diagnostics: readonly unknown[] }[] }
  expect(code).toBe(0)
  expect(files.flatMap(({ diagnostics }) => diagnostics)).toEqual([])
})

test('no ready-made context exposes a password to guessing over SSH', () => {
  const withPasswords = LIBRARY.map(readLibrary).filter((text) => /^(password = secret|\w+ = users)$/m.test(text))
  expect(withPasswords.length).toBeGreaterThan(0)
  for (const text of withPasswords) expect(text).toMatch(/^plugins=.*\bdisablesshpasswdauth$/m)
})
