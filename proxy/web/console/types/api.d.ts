// What the pages read of the system API, which docs/reference/api.md describes and proxy/admin serves.
// Times are RFC 3339, and rates are bytes a second.
declare namespace API {
  /** The data of a response to GET, by its path below /api/v1/. */
  interface Responses {
    'access': { write: boolean };
    'capacity': { pools: Pool[]; origins: (Fullness & { id: string })[] };
    'config': Config;
    'config/peers': { peers: PeerConfig[] };
    'members': { members: Member[] };
    'origins': { origins: Origin[] };
    'placements': { placements: Placement[] };
    'registrations/refused': { refused: RefusedRegistration[]; heartbeat: string };
    'status/leader': { leader: string; undecided?: string; do?: string; alone?: boolean };
    'traffic': { peers: PeerTraffic[]; streams: StreamTraffic[]; silent: string[]; unlisted: number };
    'traffic/history': { step: number; rates: Rates[] };
    [path: `placements/${string}/explain`]: Explanation;
    [path: `placements/${string}/history`]: { events: Event[] };
    [path: `sessions?${string}`]: Sessions;
  }

  /** The response to a write. */
  interface Written {
    warnings?: string[];
  }

  interface Config {
    node: string;
    shared: { version: number; applied?: string; by?: string };
    sections: ConfigSection[];
  }

  interface ConfigSection {
    source: string;
    replaces?: string;
    text: string;
  }

  interface PeerConfig {
    name: string;
    silent?: boolean;
    version: number;
    differs?: string[];
    problem?: string;
    origin_error?: string;
    reload_error?: string;
    reloaded?: string;
    restart?: string[];
  }

  interface Member {
    name: string;
    addr: string;
    state: 'alive' | 'failed' | 'left';
    role: string;
    version: string;
    insecure: boolean;
    serves?: 'proxy' | 'edge' | 'both';
  }

  interface Origin {
    id: string;
    name: string;
    ip: string;
    state: 'up' | 'down' | 'draining';
    weight: number;
    static: boolean;
    streams: number;
    endpoints: Record<string, string[] | undefined>; // by protocol
    last_seen: string | null;
    drain_until?: string;
    moving: boolean;
    load?: { CPUPercent: number };
  }

  interface Fullness {
    fullness: number;
    tightest: 'cpu' | 'connections' | 'bandwidth' | 'streams' | 'origins' | '';
  }

  interface Pool extends Fullness {
    name: string;
    origins: number;
    streams: number;
    fullness_after_loss: number;
    can_lose_origin: boolean;
  }

  interface RefusedRegistration {
    peer: string;
    device_id: string;
    server: string;
    ip: string;
    client: string;
    reason: string;
    remedy: string;
  }

  interface Placement {
    stream: string;
    origin: string;
    epoch: number;
    placed_at: string;
    publishing: boolean;
    source?: '' | 'srsx' | 'origin';
    copies?: Copy[];
    cannot_move?: string;
  }

  interface Copy {
    origin: string;
    state: 'joining' | 'live' | 'leaving';
    replaces?: string;
  }

  interface Explanation {
    summary: string;
    do: string;
    placed: Placement | null;
    candidates: { origin: string; score: number; reason?: string; drawback?: string; chosen: boolean }[];
  }

  interface Sessions {
    total: number;
    sessions: Session[];
  }

  interface Session {
    id: string;
    peer: string;
    kind: string;
    publish: boolean;
    from_peer?: boolean;
    client: string;
    started: string;
  }

  interface Rates {
    in: number;
    out: number;
  }

  interface Traffic extends Rates {
    sessions: number;
  }

  interface PeerTraffic extends Traffic {
    name: string;
  }

  interface StreamTraffic extends Traffic {
    stream: string;
    peers: string[];
  }

  type Event = StreamEvent | ClusterEvent;

  interface EventFields {
    at: string;
    kind: string;
    origin?: string;
    origin_name?: string;
    from?: string;
    from_name?: string;
    peer?: string;
    reason?: string;
    verdict?: string;
    input?: string;
  }

  interface StreamEvent extends EventFields, Pick<Placement, 'stream' | 'source' | 'copies'> {
    origin: string;
    epoch?: number;
  }

  interface ClusterEvent extends EventFields {
    stream?: undefined;
  }
}
