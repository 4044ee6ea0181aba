import { mutations } from './mutations.ts'
import { describePlantedBugs } from './planted-bugs.ts'

/** The bug that shows first. The long test plants all of them. */
describePlantedBugs(mutations.toSorted((a, b) => a.seed - b.seed).slice(0, 1))
