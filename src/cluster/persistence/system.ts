/** The system for the state that a node keeps across restarts. */
import type { SystemDefinition } from '../contract/index.ts'
import { storageDoctor } from './doctor.ts'
import type { Persistence, PersistenceSnapshot } from './running-persistence.ts'

export const persistenceSystem: SystemDefinition<Persistence, PersistenceSnapshot> = {
  name: 'persistence',
  settings: 'persistence',
  logScopes: {
    'core.persistence': {
      component: 'opening of the storage',
      aliases: ['core.persistence.kv_store', 'core.persistence.registry'],
    },
    'fabric.persistence': { component: 'snapshots of catalog and route keys', aliases: [] },
  },
  doctor: storageDoctor,
  load: async () => (await import('./running-persistence.ts')).createPersistence,
}
