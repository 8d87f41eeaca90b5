import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { listFiles } from './architecture/source.ts'
import { PROJECT_ROOT } from './program.ts'

const page = join(PROJECT_ROOT, 'docs/architecture.md')
const text = readFileSync(page, 'utf8')

test('every file and folder that the architecture page links to exists', () => {
  const links = Array.from(text.matchAll(/\]\(([^)#\s]+)\)/g), ([, link = '']) => link)
  expect(links.length).toBeGreaterThan(40)
  expect(links.filter((link) => !existsSync(join(dirname(page), link)))).toEqual([])
})

test('every function that the page names is exported by the linked file', () => {
  const named = Array.from(text.matchAll(/((?:`\w+`(?:, )?)+) in \[[^\]]+\]\(([^)]+)\)/g)).flatMap(
    ([, names = '', link = '']) => Array.from(names.matchAll(/\w+/g), ([name]) => ({ name, link })),
  )
  expect(named.length).toBeGreaterThan(35)
  const isMissing = ({ name, link }: { readonly name: string; readonly link: string }) => {
    const source = readFileSync(join(dirname(page), link), 'utf8')
    return !new RegExp(`^export (?:async )?(?:function|const) ${name}\\b`, 'm').test(source)
  }
  expect(named.filter(isMissing)).toEqual([])
})

test("every file that a folder's README names exists in its package", () => {
  const signs = listFiles(PROJECT_ROOT, '*/**/README.md').filter((path) => !path.startsWith('docs/'))
  const files = listFiles(PROJECT_ROOT, '**/*.{ts,tsx}')
  const named = signs.flatMap((sign) =>
    Array.from(readFileSync(join(PROJECT_ROOT, sign), 'utf8').matchAll(/`([\w./-]+\.tsx?)`/g), ([, name = '']) => ({
      sign,
      name,
    })),
  )
  expect(named.length).toBeGreaterThan(150)
  const isMissing = ({ sign, name }: { readonly sign: string; readonly name: string }) => {
    const [part] = sign.split('/')
    const locations = [name, join(dirname(sign), name)]
    return !files.some((file) => locations.includes(file) || (file.startsWith(`${part}/`) && file.endsWith(`/${name}`)))
  }
  expect(named.filter(isMissing)).toEqual([])
})
