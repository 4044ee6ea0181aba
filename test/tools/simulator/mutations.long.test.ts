import { mutations } from './mutations.ts'
import { describePlantedBugs } from './planted-bugs.ts'

describePlantedBugs(mutations)
