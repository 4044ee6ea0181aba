import { describeFederations, shapes } from './federation-shapes.ts'

/** Larger topologies are tested in topologies.long.test.ts. */
describeFederations(
  [
    shapes.chain(4),
    shapes.ring(6),
    shapes.star(5),
    shapes.mesh(4),
    shapes.twoTiers(3, 2),
    shapes.random(9, 7),
  ],
  6,
)
