/** Follows the tutorial in every combination. To choose one, pass for example `-t "and bun"`. */
import { COMBINATIONS } from './combinations.ts'
import { describeCombinations } from './tutorial-matrix.ts'

describeCombinations(COMBINATIONS, { withBuilds: true })
