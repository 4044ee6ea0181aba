import { expect, it } from 'vitest'
import type { SelfReport } from '../../../core/wire/index.ts'
import { watchReports } from './report-watch.ts'

it('notices when a neighbour reports a different problem, but not when only its load changes', () => {
  let report: SelfReport = 'load 1'
  const hasNews = watchReports({ reportOf: () => ({ report }) as never }, () => ['b'])
  expect(hasNews()).toBe(false)
  report = ['load 2', ['warning', 'function_timed_out', 'pay', 100]]
  expect(hasNews()).toBe(true)
  report = ['load 3', ['warning', 'function_timed_out', 'pay', 100]]
  expect(hasNews()).toBe(false)
  report = 'load 4'
  expect(hasNews()).toBe(true)
})
