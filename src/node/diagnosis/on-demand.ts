import { loadNow } from '../../core/platform/load-now.ts'
import type { createSelfDiagnosis } from './fabric-problems/self-diagnosis.ts'

/**
 * Loads the doctor's rules synchronously, since `node.diagnosis` and `node.explain` cannot wait.
 */
export const loadSelfDiagnosis: typeof createSelfDiagnosis = (running, sources) =>
  loadNow<typeof import('./fabric-problems/self-diagnosis.ts')>(
    './fabric-problems/self-diagnosis.ts',
    import.meta.url,
    () => require('./fabric-problems/self-diagnosis.ts'),
  ).createSelfDiagnosis(running, sources)
