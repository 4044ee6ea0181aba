import { describe, expect, it } from 'vitest'
import type { Examination } from '../../core/telemetry/index.ts'
import { type AuditNodeFacts, auditDoctor } from './doctor.ts'

const CASES: Readonly<
  Record<string, { readonly audit: AuditNodeFacts['audit']; readonly finds: readonly string[] }>
> = {
  'records that end with the process': { audit: { path: null }, finds: [] },
  'records on disk': { audit: { path: '/state/audit' }, finds: [] },
  'a record of changes that cannot be written': {
    audit: { path: '/state/audit', error: 'ENOSPC: no space left on device' },
    finds: ['warning audit_unwritten a /state/audit'],
  },
}

describe('the doctor on the audit log', () => {
  it.each(Object.entries(CASES))('examines %s', (_name, { audit, finds }) => {
    const facts = { audit }
    expect(auditDoctor.facts(facts)).toBeUndefined()
    const nodes = [{ node_id: 'a', ...facts }, { node_id: 'b' }]
    const findings = auditDoctor.examine({ nodes } as unknown as Examination<AuditNodeFacts>)
    expect(
      findings.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })
})
