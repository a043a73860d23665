// What the console reads of the API for channels.
declare namespace API {
  interface Responses {
    channels: { total: number; channels: Channel[] };
  }

  interface Channel {
    stream: string;
    state: 'on-air' | 'off-air' | 'starting' | 'idle' | 'unassigned' | 'unknown';
    input: string;
    reason: string;
    since?: string;
    pinned: string;
    switches: number;
    peer: string;
    peer_reason: string;
    on_demand: boolean;
    inputs: ChannelInput[];
    outputs: ChannelOutput[];
  }

  interface ChannelPart {
    name: string;
    state: string;
    reason: string;
    since?: string;
  }

  interface ChannelInput extends ChannelPart {
    pinned: boolean;
    codecs: string;
  }

  interface ChannelOutput extends ChannelPart {
    bytes: number;
    failures: number;
  }
}
