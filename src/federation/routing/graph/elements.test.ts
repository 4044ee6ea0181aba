import { describe, expect, it } from 'vitest'
import {
  edgeWeight,
  type GraphEdge,
  type GraphNode,
  isEdgeUsable,
  isNodeUsable,
  nodeUtilization,
  nodeWeight,
  UNMEASURED,
  withSample,
} from './elements.ts'

const edge: GraphEdge = {
  sourceId: 'a',
  targetId: 'b',
  latencyMs: 10,
  bandwidthMbps: 100,
  reliabilityScore: 0.95,
  currentUtilization: 0.5,
  packetLossRate: 0.01,
  jitterMs: 4,
  costFactor: 1.5,
  sampleCount: 0,
  measured: UNMEASURED,
}

const node: GraphNode = {
  nodeId: 'a',
  maxCapacity: 1_000,
  currentLoad: 250,
  healthScore: 0.8,
  processingLatencyMs: 5,
}

describe('the weight of an edge', () => {
  it('adds penalties for loss, jitter and unreliability to its latency under load', () => {
    expect(edgeWeight(edge)).toBeCloseTo(35.5, 9)
  })

  it('equals its latency if there are no penalties', () => {
    expect(
      edgeWeight({
        ...edge,
        reliabilityScore: 1,
        currentUtilization: 0,
        packetLossRate: 0,
        jitterMs: 0,
        costFactor: 1,
      }),
    ).toBe(10)
  })
})

describe('the weight of a node', () => {
  it('combines load, health and processing time', () => {
    expect(nodeWeight(node)).toBeCloseTo(7, 9)
  })

  it.each([
    [0, 0, 0],
    [5, 0, 1],
    [250, 1_000, 0.25],
    [5_000, 1_000, 1],
  ])(
    'uses a load of %d out of %d as a utilization of %d',
    (currentLoad, maxCapacity, utilization) => {
      expect(nodeUtilization({ currentLoad, maxCapacity })).toBe(utilization)
    },
  )
})

describe('usability', () => {
  it.each<[Partial<GraphNode>, boolean]>([
    [{}, true],
    [{ healthScore: 0.5 }, false],
    [{ currentLoad: 899 }, true],
    [{ currentLoad: 900 }, false],
    [{ currentLoad: Number.NaN }, false],
  ])('of a node with %o is %s', (given, sound) => {
    expect(isNodeUsable({ ...node, ...given })).toBe(sound)
  })

  it.each<[Partial<GraphEdge>, boolean]>([
    [{}, true],
    [{ reliabilityScore: 0.3 }, false],
    [{ currentUtilization: 0.95 }, false],
    [{ packetLossRate: 0.1 }, false],
  ])('of an edge with %o is %s', (given, sound) => {
    expect(isEdgeUsable({ ...edge, ...given })).toBe(sound)
  })
})

describe('a measurement of an edge', () => {
  it('is used unchanged the first time, and smoothed afterwards', () => {
    const first = withSample(edge, {
      latencyMs: 20,
      currentUtilization: 0,
      packetLossRate: 0.02,
      jitterMs: 1,
    })
    expect(first).toMatchObject({
      latencyMs: 20,
      currentUtilization: 0,
      packetLossRate: 0.02,
      jitterMs: 1,
      sampleCount: 1,
    })
    expect(withSample(first, { latencyMs: 30 })).toMatchObject({
      latencyMs: 23,
      jitterMs: 1,
      sampleCount: 2,
    })
  })

  it('replaces the assumed value of each metric separately, instead of being averaged with it', () => {
    const measured = withSample(withSample(edge, { latencyMs: 20 }), { packetLossRate: 0.5 })
    expect(measured).toMatchObject({ latencyMs: 20, packetLossRate: 0.5, jitterMs: edge.jitterMs })
    expect([...measured.measured]).toEqual(['latencyMs', 'packetLossRate'])
  })

  it('leaves a metric unchanged if the measured value is invalid', () => {
    expect(
      withSample(edge, {
        latencyMs: Number.NaN,
        jitterMs: -1,
        packetLossRate: Number.POSITIVE_INFINITY,
      }),
    ).toEqual({
      ...edge,
      sampleCount: 1,
    })
  })
})
