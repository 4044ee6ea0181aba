/** Disturbs a run at some of its storage operations. crashes.long.test.ts does so at all. */
import { crashPromises } from './crashes.ts'

crashPromises(17)
