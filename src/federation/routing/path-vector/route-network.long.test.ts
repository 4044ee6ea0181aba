import { describeCutsAndRepairs } from '../../../../test/support/random-clusters.ts'

describeCutsAndRepairs(['b', 'c', 'd', 'e'])
