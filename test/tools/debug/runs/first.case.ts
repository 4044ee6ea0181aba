import { it } from 'vitest'

// Test files that run later in the same process see this variable.
process.env.FIRST_WAS_HERE = 'yes'

it('leaves something behind', () => {})
