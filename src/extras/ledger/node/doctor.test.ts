import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import { type LedgerFacts, type LedgerNodeFacts, ledgerDoctor } from './doctor.ts'

const CASES: Readonly<
  Record<string, { readonly ledger: LedgerFacts; readonly finds: readonly string[] }>
> = {
  'a ledger on disk': { ledger: { place: '/state/ledger.sqlite' }, finds: [] },
  'a ledger that cannot be written': {
    ledger: { place: '/state/ledger.sqlite', error: 'the disk is full' },
    finds: ['critical ledger_unwritten a /state/ledger.sqlite'],
  },
}

describe('the doctor on ledgers', () => {
  it.each(Object.entries(CASES))('examines %s', (_name, { finds, ledger }) => {
    const facts = { ledger }
    expect(ledgerDoctor.facts(facts)).toBeUndefined()
    const nodes = [{ node_id: 'a', ...facts }, { node_id: 'b' }]
    const findings = ledgerDoctor.examine({ nodes } as unknown as Examination<LedgerNodeFacts>)
    expect(
      findings.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
    for (const { command } of findings) expect(command).toBe('mpreg storage info --from /state')
  })
})
