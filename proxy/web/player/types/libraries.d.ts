// What media.js uses of the vendored libraries.

declare const mpegts: {
  isSupported(): boolean;
  createPlayer(source: { type: 'flv'; isLive: boolean; url: string }, config: { liveBufferLatencyChasing: boolean }): {
    on(event: 'error', listener: (kind: string, detail: string, info?: { code?: number; msg?: string }) => void): void;
    on(event: 'loading_complete', listener: () => void): void;
    attachMediaElement(video: HTMLMediaElement): void;
    load(): void;
    destroy(): void;
  };
  Events: { ERROR: 'error'; LOADING_COMPLETE: 'loading_complete' };
  ErrorDetails: Record<'MEDIA_CODEC_UNSUPPORTED' | 'MEDIA_MSE_ERROR' | 'NETWORK_UNRECOVERABLE_EARLY_EOF', string>;
};

interface HlsError {
  fatal: boolean;
  type: string;
  details: string;
  reason?: string;
  mimeType?: string;
  response?: { code?: number };
}

declare class Hls {
  static isSupported(): boolean;
  static Events: { ERROR: 'hlsError'; LEVEL_LOADED: 'hlsLevelLoaded' };
  constructor(config: { enableWorker: boolean });
  on(event: 'hlsError', listener: (event: string, error: HlsError) => void): void;
  on(event: 'hlsLevelLoaded', listener: (event: string, level: { details: { endSN: number; totalduration: number } }) => void): void;
  loadSource(url: string): void;
  stopLoad(): void;
  attachMedia(video: HTMLMediaElement): void;
  destroy(): void;
}
