import { expect, test } from 'vitest'
import { countByFolder } from '../src/results/report-results.ts'

test.each([
  [
    ['fits/a.csv', 'fits/b.csv', 'plot.png'],
    ['plot.png', '2 files in fits/'],
  ],
  [['runs/2/a.csv', 'runs/2/logs/b.csv'], ['2 files in runs/2/']],
  [['runs/1/a.csv', 'runs/12/a.csv'], ['2 files in runs/']],
  [['../data/a.csv', '../data/b.csv'], ['2 files in ../data/']],
])('%j is counted as %j', (paths, counted) => {
  expect(countByFolder(paths).toSorted()).toEqual(counted.toSorted())
})
