import { expect, test } from 'vitest'
import { countByFolder } from '../src/results/report-results.ts'

test.each([
  [
    ['fits/a.csv', 'fits/b.csv', 'plot.png'],
    ['plot.png', 'fits/ (2 files)'],
  ],
  [['runs/2/a.csv', 'runs/2/logs/b.csv'], ['runs/2/ (2 files)']],
  [['runs/1/a.csv', 'runs/12/a.csv'], ['runs/ (2 files)']],
  [['../data/a.csv', '../data/b.csv'], ['../data/ (2 files)']],
])('%j is counted as %j', (paths, counted) => {
  expect(countByFolder(paths).toSorted()).toEqual(counted.toSorted())
})
