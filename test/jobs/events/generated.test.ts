import { it } from 'vitest'
import { checkSimulated } from './worlds.ts'

it.each([1, 2, 3, 4])('events agree with the model in the simulator with seed %i', checkSimulated)
