import { expect, test } from 'vitest'
import { parseClassList } from '../../src/clusters/class-list.ts'

const [A, B, C] = [...'ABC'].map((letter) => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA${letter.repeat(42)} me@laptop`)
const parse = (text: string, encoding: BufferEncoding = 'utf8') => parseClassList(Buffer.from(text, encoding), 'list')

test.each<[string, string, BufferEncoding?]>([
  ['plain lines', `# Physics, 2nd year\nemmy ${A}\n\nlise  ${B}`],
  ['no header', `emmy, ${A}\nlise, "${B}"\n`],
  ['Excel', `\ufeffName;Username;SSH key\r\nNoether, Emmy;Emmy;${A}\r\nMeitner, Lise;lise;${B}\r\n;;\r\n`],
  ['UTF-16', `\ufeffkey\tlogin\r\n${A}\temmy\r\n${B}\tlise\r\n`, 'utf16le'],
  [
    'a form',
    `"Name","Email Address","Your public key"\n"N, ""E""","emmy@example.org","${A}\n"\nL,lise@example.org,${B}`,
  ],
])('a class list is read: %s', (_, text, encoding) => {
  expect(parse(text, encoding)).toEqual([
    { name: 'emmy', keys: [A] },
    { name: 'lise', keys: [B] },
  ])
})

test('all mistakes are reported with their lines, and no private key is quoted', () => {
  const text = `name,key\nemmy,${A}\nEmmy,${B}\nmax,"-----BEGIN OPENSSH PRIVATE KEY-----\nsesame"\nÉmilie C,\nshared,${C}\notto,${A}`
  const mistakes = [
    /:3: Line 2 has the same name/,
    /:4: This is a private key, which must stay secret$/,
    /:6: .*name/,
    /:6: .*no OpenSSH/,
    /:7: "shared"/,
    /:8: Line 2 has the same key/,
  ].map((pattern) => expect.stringMatching(pattern))
  expect(() => parse(text)).toThrow(expect.objectContaining({ details: { mistakes } }))
  expect(() => parse('name,key\n')).toThrow('between 1 and')
})
