import { describe, expect, it } from 'vitest'
import { decodeContext } from '../../src/userdata/decode.ts'
import { describeHeading, readHeading, readHeadingDetails } from '../../src/userdata/heading.ts'

const headingOf = (text: string) => readHeading(decodeContext(text))

const SECTION = '\n[cernvm]\nusers=a:b:\n'
const HEADING = '# A desk\n#\n# For those who\n# sit.\n#\n# More.\n'

describe('the heading of a context', () => {
  it.each([
    ['at the top', HEADING + SECTION],
    ['below blank lines', `\n\n${HEADING}${SECTION}`],
    ['below the first line of a script', `#!/bin/bash\n${HEADING}exit 0\n${SECTION}`],
    ['with CR LF line ends', (HEADING + SECTION).replaceAll('\n', '\r\n')],
    ['with semicolons', HEADING.replaceAll('#', ';') + SECTION],
    ['with nothing below it', HEADING],
  ])('is read %s', (_, text) => {
    expect(headingOf(text)).toEqual({ title: 'A desk', description: 'For those who sit.' })
  })

  it('continues with details', () => {
    const text = `${HEADING}# Much\n# more.\n#\n#\n# The end.\n`
    expect(readHeadingDetails(decodeContext(text + SECTION))).toEqual(['More. Much more.', 'The end.'])
    expect(readHeadingDetails(decodeContext(`# A desk\n${SECTION}`))).toEqual([])
  })

  it('may be a title alone', () => {
    expect(headingOf(`# A desk\n${SECTION}`)).toEqual({ title: 'A desk', description: '' })
  })

  it.each([
    ['nothing', ''],
    ['sections alone', SECTION],
    ['a comment without an empty line below its first', `# All that follows\n# is about users.\n${SECTION}`],
    ['a comment further down', `${SECTION}${HEADING}`],
    ['text for cloud-init', `#cloud-config\n#\n# Packages.\npackages: [vim]\n${SECTION}`],
    ['a sealed text', '-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n-----END AGE ENCRYPTED FILE-----\n'],
    ['a comment without words', `#####\n#\n# x\n${SECTION}`],
    ['a comment of many pages', `# A desk\n#\n# ${'word '.repeat(200)}\n${SECTION}`],
  ])('is not taken from %s', (_, text) => expect(headingOf(text)).toBeUndefined())

  it('is joined into one text where only one fits', () => {
    expect(describeHeading({ title: 'A desk', description: 'For those who sit.' })).toBe('A desk: For those who sit.')
    expect(describeHeading({ title: 'A desk', description: '' })).toBe('A desk')
  })
})
