import { expect, it } from 'vitest'
import { type Finding, faults } from '../../../core/telemetry/index.ts'
import { withLostCalls } from './lost-calls.ts'

const common = { severity: 'warning', node: 'a', subjects: [], evidence: [] }
const words = { summary: '', remedy: '', command: '' }
const findingOf = (code: string, links: object) =>
  ({ ...common, ...words, code, subject: code, ...links }) as Finding

const unknown = findingOf('function_unknown', {
  causes: [faults.callsFailing('prize')],
  effects: [faults.nodeAlone('a')],
})
const refusedLink = findingOf('peer_refused', { causes: [faults.nodeAlone('a')] })
const streak = { name: 'prize', count: 30, since: 0, lastAt: 30, isDoubtful: true }

it('takes a name that has never worked for a typo, unless a fault explains it', () => {
  const harmAmong = (...findings: Finding[]) => withLostCalls(findings, [streak], 'a')[0]?.harm
  expect(harmAmong(unknown)).toBeUndefined()
  expect(harmAmong(unknown, refusedLink)).toMatchObject({ share: 1, count: 30 })
})
