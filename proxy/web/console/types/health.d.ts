// What the console reads of the API for the health of streams. A missing figure is unknown.
declare namespace API {
  interface Responses {
    [path: `health/streams?${string}`]: { streams: HealthSummary[]; total: number; clients?: Clients };
    [path: `health/streams/${string}`]: Health;
  }

  interface Clients {
    reason?: string;
    text?: string;
    do?: string;
  }

  interface HealthSummary {
    stream: string;
    verdict: string;
    trouble: boolean;
    since?: string;
    text?: string;
    protocol?: string;
    media: { tracks?: Track[]; encoder?: string };
    viewers: number;
  }

  interface Health extends HealthSummary {
    live: boolean;
    silent: string[] | null;
    outdated: string[] | null;
    advice: { text: string }[] | null;
    encoder?: Leg;
    origin?: Leg;
    peers: { name: string; overloaded: boolean }[] | null;
    audience: { peer: string; behind: number }[] | null;
    worst_viewers: (Leg & { protocol: string; behind: boolean })[] | null;
    history: { step: number; points: HealthPoint[] | null };
  }

  interface Track {
    codec?: string;
    profile?: string;
    bits_per_second?: number;
    width?: number;
    height?: number;
    frames_per_second?: number;
    key_frame_interval_seconds?: number;
    b_frames?: boolean;
    sample_rate?: number;
    channels?: number;
    kind: 'video' | 'audio';
  }

  interface Leg {
    name: string;
    pauses?: number;
    speed?: number;
    lag_ms?: number;
    round_trip_ms?: number;
    loss?: number;
    backlog_bytes?: number;
  }

  interface HealthPoint {
    verdict: string;
    bit_rate: number;
    frame_rate?: number;
    pause_ms: number;
    round_trip_ms?: number;
    loss?: number;
    origin_backlog_ms: number;
    peer_delay_ms: number;
    behind: number;
  }
}
