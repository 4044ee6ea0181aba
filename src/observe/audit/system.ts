/** The audit log as a system of a node. */
import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { Audit } from './audit.ts'
import { DatabaseAudit } from './database-audit.ts'
import { auditDoctor } from './doctor.ts'
import { createHourSeals, type HourSeals } from './hour-seals.ts'

export const auditSystem: SystemDefinition<Audit, undefined> = {
  name: 'audit',
  doctor: auditDoctor,
  create({ env, isPassive, ledger, nodeId, settings, storage }) {
    const audit = new Audit(env, settings, nodeId, { isPassive })
    let seals: HourSeals | undefined
    return {
      api: audit,
      restore() {
        const shared = storage()?.clusterKeys
        audit.database = shared && new DatabaseAudit(env, shared, settings.auditDays)
        return audit.open(storage()?.keys)
      },
      start() {
        const files = audit.files()
        const keys = storage()?.keys
        const recorder = ledger()
        if (files === undefined || keys === undefined || recorder === undefined) return
        const begun = createHourSeals({ env, files, keys, ledger: recorder })
        seals = begun
        audit.observe(begun.noted)
      },
      stop() {
        audit.database?.close()
        seals?.stop()
        return audit.close()
      },
      facts: () => ({ audit: audit.facts() }),
      snapshot: () => undefined,
    }
  },
}
