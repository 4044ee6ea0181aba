import { describe, expect, it } from 'vitest'
import { listedClusters } from './cluster-list.ts'

const urls = { server_url: 'ws://a:1', bridge_url: 'ws://a:2' }

describe('listed clusters', () => {
  it('are read with their health, in any notation', () => {
    const { clusters, omitted } = listedClusters(
      { clusters: [{ cluster_id: 'a', ...urls, health_status: 'Healthy', health_score: '95' }] },
      'file',
    )
    expect(clusters).toMatchObject([
      { cluster_id: 'a', health_status: 'healthy', health_score: 95 },
    ])
    expect(omitted).toEqual([])
  })

  it('are reported, each with the reason, if they are unusable', () => {
    const entries = [
      { cluster_id: 'b', server_url: 'ws://b:1' },
      { clusterId: 'c', serverUrl: 'ws://c:1' },
      'd',
      { cluster_id: 'e', ...urls, health_score: 'good' },
    ]
    expect(listedClusters(entries, 'file')).toEqual({
      clusters: [],
      omitted: [
        "file: clusters[0] 'b' has no text bridge_url",
        "file: clusters[1] 'c' has no text cluster_id, server_url, bridge_url",
        'file: clusters[2] is not an object',
        "file: clusters[3] 'e' has a health_score that is not a number from 0 to 100",
      ],
    })
  })

  it('cause an error when the list itself is missing', () => {
    expect(() => listedClusters({ cluster: [] }, 'file')).toThrow('it has no list "clusters"')
  })
})
