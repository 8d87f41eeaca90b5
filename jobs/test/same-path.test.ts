import { expect, test } from 'vitest'
import { namesLaptopPath } from '../src/submit/same-path.ts'

test.each([
  ["PermissionError: [Errno 13] Permission denied: '/home/ada'", true],
  ['mkdir: cannot create directory ‘/home/ada’: Permission denied', true],
  ['CMake Error: … is different than the directory /home/ada/fit/build where CMakeCache.txt was created.', true],
  ['No such artifact: file:///home/ada/fit/mlruns/1', true],
  ['File "/home/al/muster-runs/.projects/1/tree/home/ada/fit/main.py", line 3', false],
  ['cat: /home/ada/fit2/in: No such file or directory', false],
  ["Permission denied: '/home/ada/other'", false],
])('%s names the laptop: %s', (output, expected) => {
  expect(namesLaptopPath('/home/ada/fit', output)).toBe(expected)
})
