/**
 * Keeps the nodes of older-answers-load.ts from asking each other what their work waits for. Each
 * question draws an id from the node's seeded random numbers. That would change the jitter of every
 * later retry, and the two releases would no longer run the same load.
 */
import { ClusterWaits } from '../../src/node/management/waits/cluster-waits.ts'
import { WaitGraph } from '../../src/observe/diagnosis/index.ts'

ClusterWaits.prototype.look = async () => ({ graph: new WaitGraph(0), asked: 1, answered: 1 })
