import { decodeText } from '@muster/protocol/encoding/text.ts'
import { expect, test } from 'vitest'
import { parseClassList } from '../../src/clusters/class-list.ts'

const [A, B, C] = [...'ABC'].map((letter) => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA${letter.repeat(42)} me@laptop`)
const parse = (text: string, encoding: BufferEncoding = 'utf8') =>
  parseClassList(decodeText(Buffer.from(text, encoding), 'list'), 'list')

test.each<[string, string, BufferEncoding?]>([
  ['plain lines', `# Physics, 2nd year\nemmy ${A}\n\nlise  ${B}`],
  ['no header', `emmy, ${A}\nlise, "${B}"\n`],
  ['Excel', `\ufeffName;Username;SSH key\r\nNoether, Emmy;Emmy;${A}\r\nMeitner, Lise;lise;${B}\r\n;;\r\n`],
  ['UTF-16', `\ufeffkey\tlogin\r\n${A}\temmy\r\n${B}\tlise\r\n`, 'utf16le'],
  [
    'a form',
    `"Name","Email Address","Your public key"\n"N, ""E""","emmy@example.org","${A}\n"\nL,lise@example.org,${B}`,
  ],
  ['Moodle', `Surname,"Email address","Response 1"\nN,emmy@x.org,${A?.replace(' ', '\u00a0')}\nM,lise@x.org,${B}`],
  ['Canvas', `Student,ID,SIS Login ID,Notes\n    Points Possible,,,\n"N, E",1,emmy,${A}\n"M, L",2,lise,${B}`],
  ['German', `sep=;\nÜbung 1;;\nName;Anmeldename;Schlüssel\nNöther;emmy;${A}\nMeißner;lise;${B}`],
  ['empty cells between tabs', `note\tlogin\tkey\n\temmy\t${A}\n\tlise\t${B}`],
  ['misleading headings', `#,Last login,Key for your username,Email\n1,never,${A},emmy@x\n2,today,${B},lise@x`],
  ['unknown headings', `Pubkey,Student\n${A},emmy\n${B},lise`],
  ['a repeated row', `emmy,${A}\nlise,${B}\nEmmy,${A}`],
])('a class list is read: %s', (_, text, encoding) => {
  expect(parse(text, encoding)).toEqual([
    { name: 'emmy', keys: [A] },
    { name: 'lise', keys: [B] },
  ])
})

test.each(['mickey,', 'max@email.org,later', `#N/A,${C}`, `max,command="id" ${C}`])('%s is a mistake', (line) => {
  expect(() => parse(`${line}\nemmy,${A}`)).toThrow('1 mistake')
})

test('a quote that is never closed is reported with its row', () => {
  expect(() => parse(`emmy,${A}\nlise,"${B}\notto,${C}`)).toThrow('never closed, in the row at line 2')
})

test('a cell may have several keys on one line', () => {
  expect(parse(`emmy,${A} ${B}`)).toEqual([{ name: 'emmy', keys: [A, B] }])
})

test.each(['ssh-', 'mail ', ' ', '"'])('a huge cell of "%s" is refused without a hang', (part) => {
  expect(() => parse(`a,${part.repeat(200_000)}@\nÉmmy,${A}`)).toThrow('mistake')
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
