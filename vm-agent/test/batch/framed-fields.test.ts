import { expect, test } from 'vitest'
import { frameFields } from '../../src/batch/framed-fields.ts'

const framed = frameFields(['squeue', '--all', '--Format=State:|,Gres:|,Feature:'], 'hush')

/** Prints a job as squeue does: each value as it is, and then its suffix. */
function print(...values: readonly string[]): string {
  const fields = framed.environment['SQUEUE_FORMAT2']?.split(',') ?? []
  return `${fields.map((field, at) => field.replace(/^\w+:/, () => values[at] ?? '')).join('')}\n`
}

test("a user's text can forge neither a line nor a field", () => {
  const output = `squeue: a warning\n${print('PENDING', 'gpu\n|', '[a|b\nRUNNING|\u2028]')}${print('RUNNING', '', 'a')}`
  expect(framed.decode(output)).toBe('squeue: a warning\nPENDING|gpu??|[a|b?RUNNING|?]\nRUNNING||a\n')
})

test('output that is cut off within a job has no line break after the last whole one', () => {
  const output = print('RUNNING', '', 'a') + print('PENDING', 'gpu\nmore', '')
  expect(framed.decode(output.slice(0, output.indexOf('more')))).toBe('RUNNING||a\nPENDING|gpu?')
})

test('the secret is in no argument, and other commands stay as they are', () => {
  expect(framed.argv).toEqual(['squeue', '--all'])
  expect(frameFields(['sinfo', '--Format=A:|,B:'], 'hush').argv).toEqual(['sinfo', '--Format=A:|,B:'])
})
