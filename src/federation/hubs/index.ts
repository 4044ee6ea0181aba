/** The links between hubs and the clusters that use them. Start reading at hubs.ts. */
export { hubRole, hubSeeds } from './hub-role.ts'
export { Hubs } from './hubs.ts'
export { createUnwantedTopics } from './unwanted-topics.ts'
