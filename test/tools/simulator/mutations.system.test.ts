import { mutations } from './mutations.ts'
import { describePlantedBugs } from './planted-bugs.ts'

/** Plants only the bug with the lowest detecting seed. The long test plants all of them. */
describePlantedBugs(mutations.toSorted((a, b) => a.seed - b.seed).slice(0, 1))
