import { describeFederations, shapes } from './federation-shapes.ts'

describeFederations([shapes.twoTiers(3, 4), shapes.random(50, 7)], 20)
