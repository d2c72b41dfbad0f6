package operator

import (
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func newLogger(o *Options) (*zap.Logger, error) {
	c := zap.NewProductionConfig()
	c.EncoderConfig.EncodeTime = zapcore.ISO8601TimeEncoder
	c.EncoderConfig.EncodeLevel = encodeLevel
	c.DisableStacktrace, c.DisableCaller, c.Sampling = true, true, nil
	if o.logFormat == "console" {
		c.Encoding = "console"
	}
	c.Level = zap.NewAtomicLevelAt(zapcore.Level(-o.logLevel)) //nolint:gosec // 0 to 5
	return c.Build(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return &lazyCore{Core: core} }))
}

// encodeLevel writes the level "debug" for every V(n) line. zap would write Level(-2), which log
// collectors do not recognize as a level. The key v holds the verbosity.
func encodeLevel(l zapcore.Level, e zapcore.PrimitiveArrayEncoder) {
	zapcore.LowercaseLevelEncoder(max(l, zapcore.DebugLevel), e)
}

// lazyCore delays encoding the fields of a logger until a line is written. Every reconcile derives
// several loggers, and most of them write nothing. zap allocates a KiB for each derived logger, and
// zap's own lazy core does so as soon as another logger is derived from it.
type lazyCore struct {
	zapcore.Core
	fields []zapcore.Field
}

func (c *lazyCore) With(fields []zapcore.Field) zapcore.Core {
	return &lazyCore{c.Core, slices.Concat(c.fields, fields)}
}

func (c *lazyCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(e.Level) {
		return checked
	}
	return checked.AddCore(e, c)
}

func (c *lazyCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	return c.Core.Write(e, slices.Concat(c.fields, fields))
}
