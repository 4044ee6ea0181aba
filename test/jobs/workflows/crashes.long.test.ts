/** Disturbs a run at every one of its storage operations. */
import { crashPromises } from './crashes.ts'

crashPromises(1)
